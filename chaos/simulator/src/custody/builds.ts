/** Builds of the Coordinator: the same code, each with its own measurement and configuration. */
import { createHash } from 'node:crypto';
import { rootCertificates } from 'node:tls';
import type { SnpTcb } from '@witan/attestation';
import { toHex, utf8 } from '@witan/core';
import type { EvidenceProvider } from '@witan/evidence';
import { inProcessEvidenceProvider } from '@witan/tee-sim';
import { commonVendor } from '@witan/tee-sim/testing';

/**
 * Owners list `old` and `current` at first, retire `old`, and may move on to `next`. They never
 * list `unlisted`, which is the host's own guest.
 */
export type BuildName = 'old' | 'current' | 'next' | 'unlisted';

/** What the owners' measured configuration says. */
export interface Setup {
  readonly hasProvider: boolean;
  readonly hasKeeper: boolean;
  /** Whether `current` lists `old` as a peer, as it does after a rolling upgrade. */
  readonly isUpgraded: boolean;
}

/** What a guest is launched with, and how a manifest lists it. */
export interface Build {
  readonly name: BuildName;
  readonly slots: readonly string[];
  readonly initdata: Uint8Array;
  readonly referenceValues: object;
  readonly evidence: EvidenceProvider<'snp'>;
}

export const SLOTS: readonly string[] = ['witan-0', 'witan-1', 'witan-2'];

const vendor = commonVendor('Genoa');
const [certificateAuthorities] = rootCertificates;
/** Settings that are parsed and never used: stand-ins answer for both services. */
const SEALING = {
  provider: 'vault-transit',
  address: 'https://vault.invalid:8200',
  certificateAuthorities,
  key: 'witan',
  tokenFile: '/token',
};
const KEEPER = { provider: 'etcd', endpoints: ['https://etcd.invalid'], certificateAuthorities };
const made = new Map<string, Build>();

/** The same object for the same arguments. */
export function buildOf(name: BuildName, setup: Setup): Build {
  const { hasProvider, hasKeeper, isUpgraded } = setup;
  const key = [name, hasProvider, hasKeeper, isUpgraded].join();
  const build = made.get(key) ?? make(name, setup);
  made.set(key, build);
  return build;
}

function make(name: BuildName, setup: Setup): Build {
  const isOwners = name !== 'unlisted';
  return configure(name, {
    slots: SLOTS,
    peers: peersOf(name, setup),
    ...(isOwners && setup.hasProvider && { sealing: SEALING }),
    ...(isOwners && setup.hasKeeper && { floorKeeper: KEEPER }),
  });
}

/**
 * A build with these settings in its measured configuration.
 *
 * @param tcb the firmware of its node; by default that of the simulated vendor
 */
export function configure(
  name: BuildName,
  settings: { readonly slots: readonly string[]; readonly peers: readonly object[] },
  tcb?: SnpTcb,
): Build {
  const initdata = utf8(
    JSON.stringify({
      apiVersion: 'witan.dev/v1',
      kind: 'Coordinator',
      developmentRoots: [vendor.rootFingerprint],
      ...settings,
    }),
  );
  const hostData = createHash('sha256').update(initdata).digest();
  const guest = { measurement: measurementOf(name), hostData, ...(tcb && { overrides: { tcb } }) };
  const provider = inProcessEvidenceProvider(vendor, guest);
  const signed = new Map<string, ReturnType<typeof provider.collect>>();
  const collect = (reportData: Uint8Array): ReturnType<typeof provider.collect> => {
    const evidence = signed.get(toHex(reportData)) ?? provider.collect(reportData);
    signed.set(toHex(reportData), evidence);
    return evidence;
  };
  const referenceValues = { ...valuesOf(name), hostData: toHex(hostData) };
  return {
    name,
    slots: settings.slots,
    initdata,
    referenceValues,
    evidence: { kind: 'snp', collect },
  };
}

/** An entry without host data stands for the configuration that it is part of. */
function peersOf(name: BuildName, setup: Setup): readonly object[] {
  const exactly = (other: BuildName): object => buildOf(other, setup).referenceValues;
  if (name === 'unlisted') return [exactly('old'), exactly('current'), exactly('next')];
  if (name === 'next') return [exactly('current')];
  if (setup.isUpgraded) return [valuesOf('old'), valuesOf('current')];
  return name === 'old' ? [exactly('current')] : [];
}

function measurementOf(name: BuildName): Uint8Array {
  return createHash('sha384').update(name).digest();
}

function valuesOf(name: BuildName): object {
  return {
    tee: 'snp',
    measurement: [toHex(measurementOf(name))],
    products: ['Genoa'],
    minimumTcb: { bootloader: 1, tee: 0, snp: 1, microcode: 1 },
    developmentRoots: [vendor.rootFingerprint],
  };
}
