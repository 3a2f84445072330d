/** Which guests can unwrap a seed that was wrapped with the processor's key (I12). */
import { clusterId, utf8 } from '@witan/core';
import { createSeed } from '@witan/keys';
import { guestHardware, providerOf, type HardwarePlan, type SnpOverrides } from '@witan/tee-sim';
import { commonHost } from '@witan/tee-sim/testing';
import { VirtualScheduler } from '@witan/testkit';
import { expect, it } from 'vitest';
import { parseInitdata } from '../../src/initdata.ts';
import { envelopeProvider } from '../../src/sealing/envelope.ts';
import { sealingGauges } from '../../src/sealing/seed-wrapping.ts';
import { SnpDerivedKey } from '../../src/sealing/snp-derived-key.ts';
import { guestKeyDevice, type KeyDevice } from '../../src/sealing/snp-device.ts';

const NO_KEY = 'COORDINATOR_SEALING_NO_PROCESSOR_KEY';
const OTHER_GUEST = 'COORDINATOR_SEALING_OTHER_GUEST';
const BINDING = { clusterId: clusterId('c'.repeat(64)), label: 'seed' };
const HOUR_MS = 3_600_000;
const seed = createSeed();
const bytes = (length: number, value = 7): Uint8Array => new Uint8Array(length).fill(value);
const level = (snp: number, microcode = 84) => ({ bootloader: 10, tee: 0, snp, microcode });

function hardwareOf(plan: HardwarePlan) {
  const inputs = { program: bytes(48, 1), configDigest: bytes(32, 1), vcpus: 1, chip: 'chip' };
  const hardware = guestHardware(commonHost(), inputs, plan, {});
  const keyDevice: KeyDevice = (request) => Promise.resolve(hardware.keys?.(request) ?? bytes(0));
  return { evidenceProvider: providerOf(hardware), keyDevice };
}

/** A newly launched guest. Assign to its `options` to change the hardware below it. */
function guest(overrides: SnpOverrides = {}) {
  const hardware = hardwareOf({ overrides: { tcb: level(23), ...overrides } });
  const options = { ...hardware, scheduler: new VirtualScheduler(), onEvent: () => undefined };
  return { options, ...envelopeProvider(new SnpDerivedKey(options)) };
}

it.each<[string, SnpOverrides, SnpOverrides]>([
  ['after a restart', {}, {}],
  ['on newer firmware', {}, { tcb: level(24, 90) }],
  ['after provisional firmware is unloaded', { tcb: level(24), committedTcb: level(23) }, {}],
])('unwraps %s', async (_, before, after) => {
  const wrapped = await guest(before).wrap(seed, BINDING);
  expect((await guest(after).unwrap(wrapped, BINDING)).equals(seed)).toBe(true);
});

it.each<[string, SnpOverrides, string]>([
  ['another chip', { chipId: bytes(64) }, OTHER_GUEST],
  ['another measurement', { measurement: bytes(48) }, OTHER_GUEST],
  ['other host data, such as a workload', { hostData: bytes(32) }, OTHER_GUEST],
  ['debugging', { policy: 0xb0000n }, OTHER_GUEST],
  ['older firmware', { tcb: level(22) }, NO_KEY],
  ['older microcode and newer firmware', { tcb: level(24, 83) }, NO_KEY],
  ['a lower privilege level', { vmpl: 1 }, NO_KEY],
])('refuses a guest with %s', async (_, overrides, code) => {
  // The host can lower these levels at will.
  const wrapped = await guest({ reportedTcb: level(1, 1), launchTcb: level(1, 1) }).wrap(
    seed,
    BINDING,
  );
  const other = guest(overrides);
  await expect(other.unwrap(wrapped, BINDING)).rejects.toMatchObject({ code });
  expect(other.state()).toEqual({ failure: code });
});

it('wraps the next seed at a level that was committed while the guest ran', async () => {
  const running = guest({ tcb: level(24), committedTcb: level(23) });
  await running.wrap(seed, BINDING);
  Object.assign(running.options, hardwareOf({ overrides: { tcb: level(24) } }));
  const next = await running.wrap(createSeed(), BINDING);
  await expect(guest().unwrap(next, BINDING)).rejects.toMatchObject({ code: NO_KEY });
});

it('refuses another cluster, and every changed or shortened value (I10)', async () => {
  const own = guest();
  const wrapped = await own.wrap(seed, BINDING);
  const other = { ...BINDING, clusterId: clusterId('d'.repeat(64)) };
  await expect(own.unwrap(wrapped, other)).rejects.toMatchObject({ code: OTHER_GUEST });
  const code = expect.stringMatching(/^COORDINATOR_SEALING_/) as string;
  for (const [at, byte] of wrapped.entries()) {
    for (const changed of [wrapped.with(at, byte ^ 1), wrapped.subarray(0, at)])
      await expect(own.unwrap(changed, BINDING)).rejects.toMatchObject({ code });
  }
});

it.each<[string, () => object]>([
  ['only zeros', () => ({ keyDevice: () => Promise.resolve(bytes(64, 0)) })],
  ['firmware status 0x7070707', () => ({ keyDevice: () => Promise.resolve(bytes(64)) })],
  ['40 bytes', () => ({ keyDevice: () => Promise.resolve(bytes(40)) })],
  ['ENOENT from /missing', () => ({ keyDevice: guestKeyDevice('/missing') })],
  [
    'a guest on tdx',
    () => ({ evidenceProvider: { collect: () => Promise.resolve({ kind: 'tdx' }) } }),
  ],
])('wraps nothing after %s', async (found, change) => {
  const own = guest();
  Object.assign(own.options, change());
  await expect(own.wrap(seed, BINDING)).rejects.toMatchObject({ code: NO_KEY, fields: { found } });
  expect(sealingGauges({ provider: own.name, ...own.state() })).toEqual({
    sealing_success_timestamp_seconds: 0,
  });
});

it('reports within an hour that the key is gone, and soon that it is back', async () => {
  const own = guest();
  const failureAfter = async (keyStatus: number, ms: number): Promise<string | undefined> => {
    Object.assign(own.options, hardwareOf({ overrides: { keyStatus } }));
    await own.options.scheduler.run(ms);
    return own.state().failure;
  };
  await own.wrap(seed, BINDING);
  expect(await failureAfter(0x27, HOUR_MS + 1)).toBe(NO_KEY);
  expect(await failureAfter(0, 60_000)).toBeUndefined();
  own.close();
  expect(await failureAfter(0x27, 2 * HOUR_MS)).toBeUndefined();
});

it('has no settings', () => {
  const sealing = { provider: 'snp-derived-key', fields: 0 };
  const settings = { apiVersion: 'witan.dev/v1', kind: 'Coordinator', slots: ['a'], sealing };
  const fields = expect.objectContaining({ path: 'sealing.fields' }) as object;
  expect(() => parseInitdata(utf8(JSON.stringify(settings)))).toThrow(
    expect.objectContaining({ fields }) as Error,
  );
});
