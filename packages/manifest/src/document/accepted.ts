/** Identifies what a manifest accepts. Clusters store these identities, so they never change. */
import { wantedConfigDigest, type GpuFirmware, type ReferenceValues } from '@witan/attestation';
import { isObject, toHex, utf8, type Crypto } from '@witan/core';
import type { Owner, Workload } from './types.ts';

/** Something that a manifest accepts, and that owners can remove. */
export interface Accepted {
  readonly kind: 'owner' | 'coordinator' | 'guest-image' | 'gpu-firmware';
  readonly name: string;
}

/** A manifest, or a part of one. */
interface Accepting {
  readonly owners?: readonly Owner[] | undefined;
  readonly coordinators: readonly ReferenceValues[];
  readonly workloads: { values(): Iterable<Pick<Workload, 'referenceValues'>> };
}

/** The owners' roles, Coordinator builds, guest images and GPU firmware, by identity. */
export function acceptedIn(
  { owners = [], coordinators, workloads }: Accepting,
  crypto: Crypto,
): ReadonlyMap<string, Accepted> {
  const accepted = new Map<string, Accepted>();
  for (const { name, fingerprint, roles } of owners) {
    for (const role of roles) {
      accepted.set(`${role} ${fingerprint}`, { kind: 'owner', name: `owner ${name} (${role})` });
    }
  }
  const add = (kind: Accepted['kind'], what: string, digests: readonly string[]): void => {
    for (const digest of new Set(digests))
      accepted.set(`${kind} ${digest}`, { kind, name: `${what} ${digest.slice(0, 12)}` });
  };
  const builds = [...coordinators.map(configurationOf), ...coordinators.flatMap(measurementsOf)];
  add('coordinator', 'Coordinator build', builds);
  const entries = [...workloads.values()].flatMap(({ referenceValues }) => referenceValues);
  add('guest-image', 'guest image', entries.flatMap(measurementsOf));
  for (const one of entries.flatMap(({ gpus }) => (gpus ? [...gpus.drivers, ...gpus.vbios] : []))) {
    const name = `GPU firmware ${firmwareNameOf(one, crypto)}`;
    accepted.set(name, { kind: 'gpu-firmware', name });
  }
  return accepted;
}

/** The digests of a guest's firmware, kernel and command line. */
export function measurementsOf(values: ReferenceValues): readonly string[] {
  if ('hardware' in values) {
    const paravisors = values.tee === 'az-snp' ? values.hardware.measurement : values.hardware.mrTd;
    return [...values.pcrs[4], ...paravisors];
  }
  if (values.tee === 'snp') return values.measurement;
  return [values.mrTd, values.rtmr1, values.rtmr2].flat().filter((digest) => digest !== 'any');
}

/** SHA-256 of the initdata that reference values expect. TDX pads it with zeros. */
export function configurationOf(values: ReferenceValues): string {
  const digest = wantedConfigDigest(values);
  return /^0*$/.test(digest.slice(64)) ? digest.slice(0, 64) : digest;
}

/** Identifies a GPU's driver or VBIOS. */
export function firmwareNameOf(
  { model, version, measurements }: GpuFirmware,
  crypto: Crypto,
): string {
  const digest = toHex(crypto.hash('sha256', utf8(JSON.stringify(measurements))));
  return `${model} ${version} (measurements sha256:${digest})`;
}

/**
 * Whether a list of reference values accepts every guest that an earlier one did. Replicated state
 * depends on the answer, so a change needs a new state version.
 */
export function acceptsAll(now: readonly unknown[], before: readonly unknown[]): boolean {
  return before.every((former) => now.some((values) => covers(values, former, false)));
}

/** Whether `now` accepts all that `former` did. In doubt it does not. */
function covers(now: unknown, former: unknown, isMinimum: boolean): boolean {
  if (now === former || now === 'any') return true;
  if (Array.isArray(now) && Array.isArray(former)) {
    const [all, some] = isMinimum ? [former, now] : [now, former];
    return some.every((item) => all.includes(item));
  }
  if (typeof now === 'number' && typeof former === 'number') return isMinimum && now < former;
  if (!isObject(now) || !isObject(former)) return false;
  return Object.keys({ ...now, ...former }).every((key) =>
    covers(now[key], former[key], isMinimum || /minimum|^platform(Required|Forbidden)/i.test(key)),
  );
}
