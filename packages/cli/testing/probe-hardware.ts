/** Simulated hardware that has launched a Kata guest, for the probes of `witan check`. */
import { fromHex } from '@witan/core';
import type { EvidenceProvider } from '@witan/evidence';
import {
  configIdOf,
  inProcessEvidenceProvider,
  inProcessTdxProvider,
  loadOrCreateHierarchy,
  loadOrCreateTdxRoot,
  type InProcessGuest,
  type InProcessTdxGuest,
} from '@witan/tee-sim';

/** A launch, as JSON. */
export interface ProbeLaunch {
  /** An entry of `guests` from `witan evidence reference-values`. */
  readonly guest: {
    readonly commandLine: string;
    readonly values: Readonly<Record<string, readonly string[]>>;
    readonly digestsByVcpus?: Readonly<Record<string, readonly string[]>>;
  };
  readonly vcpus: number;
  readonly hostData: string;
  readonly snp?: Partial<InProcessGuest>;
  readonly tdx?: Partial<InProcessTdxGuest>;
}

/** On TDX, each byte of RTMR0 is the number of vCPUs. @param keys the vendors' directory */
export function probeHardware(keys: string, launch: ProbeLaunch): EvidenceProvider<'snp' | 'tdx'> {
  const { guest, vcpus, snp, tdx } = launch;
  const hostData = fromHex(launch.hostData);
  if (guest.digestsByVcpus !== undefined) {
    const measurement = fromHex(guest.digestsByVcpus[vcpus]?.[0] ?? '');
    return inProcessEvidenceProvider(loadOrCreateHierarchy(keys, 'Genoa'), {
      measurement,
      hostData,
      ...snp,
    });
  }
  const register = (name: string): Uint8Array => fromHex(guest.values[name]?.[0] ?? '');
  const rtmrs = [new Uint8Array(48).fill(vcpus), ...['rtmr1', 'rtmr2', 'rtmr3'].map(register)];
  const measured = { mrTd: register('mrTd'), rtmrs, mrConfigId: configIdOf(hostData) };
  return inProcessTdxProvider(loadOrCreateTdxRoot(keys), { ...measured, ...tdx });
}
