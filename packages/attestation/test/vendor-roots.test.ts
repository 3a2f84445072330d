/** Notices a changed, added or removed vendor root, even without external test data. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { testData } from '@witan/testkit/needs';
import {
  AMD_ROOTS,
  certificateFingerprint,
  INTEL_ROOTS,
  NVIDIA_DEVICE_ROOT,
  NVIDIA_RIM_ROOT,
  parsePemCertificates,
} from '../src/index.ts';
import { testCrypto } from '../testing/node-crypto.ts';

const DATA = testData('vectors');

/** Fingerprints of the last certificate in these public files. Never copy one from the sources. */
const PUBLISHED = {
  Milan: {
    file: 'attestation/go-sev-guest/trust/ask_ark_milan.pem',
    sha256: '69d063b45344d26a2e94e1f4210de49ef555308287d4c174445c95639a540bcd',
  },
  Genoa: {
    file: 'attestation/go-sev-guest/trust/ask_ark_genoa.pem',
    sha256: '4c6598d19c18719c5dfd4a7d335f674e5bfe1d8f800cea2cf270c10d103db2f1',
  },
  Turin: {
    file: 'attestation/go-sev-guest/trust/ask_ark_turin_vcek.pem',
    sha256: '1f084161a44bb6d93778a904877d4819cafa5d05ef4193b2ded9dd9c73dd3f6a',
  },
  intel: {
    file: 'attestation/go-tdx-guest/trusted_root.pem',
    sha256: '44a0196b2b99f889b8e149e95b807a350e7424964399e885a7cbb8ccfab674d3',
  },
  nvidiaDevice: {
    file: 'nvidia/ocsp/h100-550-chain.pem',
    sha256: '102bf659d5419614c9d8e6aecebc80454eb26b1df6a769ac720b9a690b167b48',
  },
  nvidiaRim: {
    file: 'nvidia/roots/rim-root.pem',
    sha256: '12977b5115acb0381179279fffeb5a8c4d264971ebb32298023a465fa41df5d1',
  },
};

it('pins exactly the published roots of AMD', () => {
  const products = ['Milan', 'Genoa', 'Turin'] as const;
  expect(AMD_ROOTS).toEqual(
    products.map((product) => ({ product, sha256: PUBLISHED[product].sha256 })),
  );
});

it('pins exactly the published root of Intel', () => {
  expect(INTEL_ROOTS).toEqual([PUBLISHED.intel.sha256]);
});

it('pins the published roots of NVIDIA', () => {
  expect([NVIDIA_DEVICE_ROOT, NVIDIA_RIM_ROOT]).toEqual([
    PUBLISHED.nvidiaDevice.sha256,
    PUBLISHED.nvidiaRim.sha256,
  ]);
});

it.each(Object.values(PUBLISHED))('$file ends with that root', DATA.needed, ({ file, sha256 }) => {
  const chain = parsePemCertificates(readFileSync(join(DATA.path, file), 'utf8'));
  expect(chain.map((der) => certificateFingerprint(testCrypto, der)).at(-1)).toBe(sha256);
});
