/** Readers of the files of a Kata release, for `npm run fuzz`. */
import { kernelImageDigest, parseTdvf, tdxMrTd } from '@witan/attestation';
import { sampleFirmware, sampleKernel } from '@witan/attestation/testing';
import { utf8 } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { checkGuest } from '../../packages/cli/src/kata/closed-guest.ts';
import { kataCommandLine } from '../../packages/cli/src/kata/command-line.ts';
import { recordedCommandLine } from '../../packages/cli/src/kata/recorded-line.ts';
import { compareRecorded } from '../../packages/cli/src/kata/safety.ts';
import { sizingOf } from '../../packages/cli/src/kata/settings.ts';
import { parseToml } from '../../packages/cli/src/kata/toml.ts';
import { stockConfiguration } from '../../packages/cli/testing/kata-release.ts';
import { TOML_SAMPLE } from '../../packages/cli/testing/toml-sample.ts';

/** One reader; see the targets of the client's fuzzer. */
export interface KataTarget {
  readonly name: string;
  readonly seeds: readonly Uint8Array[];
  readonly errors: readonly string[];
  readonly run: (bytes: Uint8Array) => string | undefined;
}

const ROOT_HASH = 'ab'.repeat(32);
const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

function lineOf(text: string): string {
  const configuration = {
    runtime: 'go',
    version: '4.1.0',
    document: parseToml(text, 'f'),
  } as const;
  sizingOf(configuration);
  kataCommandLine({ ...configuration, runtime: 'runtime-rs' }, 1);
  return kataCommandLine(configuration, 1);
}

/** TOML, recorded command lines, TDX firmware and kernels. */
export function kataTargets(): readonly KataTarget[] {
  const stock = stockConfiguration('runtime-rs', 'snp');
  const line = lineOf(stock);
  return [
    {
      name: 'kata configuration',
      seeds: [stock, TOML_SAMPLE].map(utf8),
      errors: ['CliError'],
      run: (bytes) => (lineOf(textOf(bytes)).includes('panic=1') ? undefined : 'an empty line'),
    },
    {
      name: 'recorded command line',
      seeds: [line, `msg=${JSON.stringify(`launching q with: [-append ${line} -smp 1]`)}`].map(
        utf8,
      ),
      errors: ['CliError'],
      run: (bytes) => {
        const recorded = recordedCommandLine(textOf(bytes), 'f');
        compareRecorded(recorded, line);
        checkGuest(recorded, 'snp', false);
        return recorded.includes(ROOT_HASH) ? undefined : 'accepted another root image';
      },
    },
    {
      name: 'tdx firmware',
      // The metadata and the table, so that changes hit them and not the code.
      seeds: [sampleFirmware().subarray(-2048, -1900), sampleFirmware().subarray(-150)],
      errors: ['AttestationError'],
      run: (bytes) => {
        const image = sampleFirmware();
        const part = bytes.subarray(0, 150);
        image.set(part, image.byteLength - (part[0] === 0x54 ? 2048 : 150));
        tdxMrTd(image, nodeCrypto);
        const fits = parseTdvf(image).every(({ data, memoryBytes }) => data.length <= memoryBytes);
        return fits ? undefined : 'a section is smaller than its data';
      },
    },
    {
      name: 'kernel',
      seeds: [sampleKernel()],
      errors: ['AttestationError'],
      run: (bytes) =>
        kernelImageDigest(bytes, nodeCrypto).length === 48 ? undefined : 'no digest',
    },
  ];
}
