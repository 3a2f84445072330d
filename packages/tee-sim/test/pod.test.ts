/** Guests in pods: their own hardware, with the keys of a Secret that is only read. */
import { createHash, randomBytes } from 'node:crypto';
import { chmodSync, readdirSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { beforeAll, describe, expect, it } from 'vitest';
import type { SnpEvidence } from '@witan/attestation';
import { toHex } from '@witan/core';
import { measureProgram } from '../src/daemon/measure.ts';
import { PLATFORMS } from '../src/hardware/products.ts';
import { readHierarchy } from '../src/hierarchy/store.ts';
import { loadOrCreateTdxRoot, PROGRAMS, simulatedProgramProvider } from '../src/index.ts';
import { verify } from './support/crypto.ts';
import { freshDirectory, simDirectory } from './support/hierarchy.ts';

const initdata = new TextEncoder().encode('version = "0.1.0"\n');
const hostData = createHash('sha256').update(initdata).digest('hex');
const HALF_A_YEAR_MS = 183 * 86_400_000;
let keys = '';
let measurement = '';

beforeAll(async () => {
  keys = simDirectory();
  loadOrCreateTdxRoot(keys);
  chmodSync(keys, 0o500);
  const spec = PROGRAMS.find(({ name }) => name === 'initializer');
  if (spec === undefined) throw new Error('the initializer is a program');
  measurement = toHex((await measureProgram(spec, 1)).digest);
}, 60_000);

/** The environment of a pod with that initdata. */
function podWith(document: Uint8Array | string): NodeJS.ProcessEnv {
  const file = join(freshDirectory(), 'initdata');
  writeFileSync(file, document);
  return { WITAN_SIM_KEYS: keys, WITAN_INITDATA: file };
}

async function verdictOn(env: NodeJS.ProcessEnv): Promise<ReturnType<typeof verify>> {
  const reportData = new Uint8Array(randomBytes(64));
  const provider = simulatedProgramProvider('initializer', env);
  const evidence = (await provider.collect(reportData)) as SnpEvidence;
  const developmentRoots = [readHierarchy(keys)?.rootFingerprint ?? ''];
  const { tcb: minimumTcb } = PLATFORMS.Genoa;
  const product = 'Genoa' as const;
  const expected = { reportData, measurement, hostData, product, minimumTcb, developmentRoots };
  return verify(evidence, expected);
}

describe('a simulated guest in a pod', () => {
  it('proves its program and the initdata of the pod (I11)', async () => {
    expect(await verdictOn(podWith(initdata))).toMatchObject({
      ok: true,
      claims: { simulated: true },
    });
  });

  it('measures what is in the packed annotation, as the runtime does', async () => {
    const annotation = gzipSync(initdata).toString('base64');
    expect(await verdictOn(podWith(annotation))).toMatchObject({ ok: true });
  });

  it('has other host data with other initdata', async () => {
    expect(await verdictOn(podWith('another'))).toMatchObject({ ok: false });
  });

  it('reports the firmware level that the Secret gives its pod', async () => {
    const updated = simDirectory();
    const tcb = { ...PLATFORMS.Genoa.tcb, microcode: 99 };
    writeFileSync(join(updated, `firmware.${hostname()}`), JSON.stringify(tcb));
    const verdict = await verdictOn({ ...podWith(initdata), WITAN_SIM_KEYS: updated });
    expect(verdict).toMatchObject({ ok: true, claims: { reportedTcb: tcb } });
  });

  it('has no endorsements on a bare chip', async () => {
    const env = { ...podWith(initdata), WITAN_SIM_KEYS: simDirectory() };
    writeFileSync(join(env.WITAN_SIM_KEYS, 'bare-chip'), 'node\n');
    const evidence = await simulatedProgramProvider('initializer', env).collect(new Uint8Array(64));
    expect(evidence.endorsements).toEqual({});
  });

  it('writes nothing to the Secret', async () => {
    const before = readdirSync(keys);
    await verdictOn(podWith(initdata));
    expect(readdirSync(keys)).toEqual(before);
  });

  it.each([
    ['WITAN_SIM_KEYS', { WITAN_SIM_KEYS: '/nowhere' }],
    ['WITAN_INITDATA', { WITAN_INITDATA: '/nowhere' }],
  ])('says that %s names nothing', async (variable, change) => {
    const provider = simulatedProgramProvider('initializer', { ...podWith(initdata), ...change });
    await expect(provider.collect(new Uint8Array(64))).rejects.toMatchObject({
      code: 'TEESIM_NO_HARDWARE',
      fields: { variable, found: '/nowhere' },
    });
  });

  it('needs a daemon or a Secret', () => {
    expect(() => simulatedProgramProvider('initializer', {})).toThrow('no guest of simulated');
  });
});

describe('a hierarchy that is only read', () => {
  it('renews its revocation list in memory, alike for all readers', () => {
    const lists = [0, 1, 1.2, 2].map((halves) => {
      const read = readHierarchy(keys, Date.now() + halves * HALF_A_YEAR_MS);
      return Buffer.from(read?.revocationList ?? []).toString('latin1');
    });
    // The part before the signature, which has a random salt, tells number and dates.
    const parts = lists.map((list) => list.slice(0, 350));
    expect(parts[1]).toBe(parts[2]);
    expect(new Set(parts).size).toBe(3);
  });
});
