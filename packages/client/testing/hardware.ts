/** Simulated machines for tests: genuine SEV-SNP reports under the development root of tee-sim. */
import { encodeEvidence } from '@witan/attestation';
import { fromHex } from '@witan/core';
import { createIncarnationIdentity } from '@witan/keys';
import { inProcessEvidenceProvider } from '@witan/tee-sim';
import { commonVendor } from '@witan/tee-sim/testing';
import type { ChannelIdentity, ChannelProver } from '@witan/transport';

/** What a guest was launched with. */
export interface Launch {
  /** 48 bytes, hex. */
  readonly measurement: string;
  /** 32 bytes, hex. */
  readonly hostData: string;
}

export type Provider = ReturnType<typeof inProcessEvidenceProvider>;

export interface Hardware {
  /** Where a guest gets its evidence. */
  provider(launch: Launch): Provider;
  /** Plain JSON reference values that accept the guest. */
  referenceValues(launch: Launch): Readonly<Record<string, unknown>>;
  prover(launch: Launch): ChannelProver;
}

export const COORDINATOR: Launch = { measurement: 'c0'.repeat(48), hostData: '0c'.repeat(32) };

export function makeHardware(): Hardware {
  const hierarchy = commonVendor('Milan');
  const providers = new Map<string, Provider>();
  const provider = ({ measurement, hostData }: Launch): Provider => {
    const guest = { measurement: fromHex(measurement), hostData: fromHex(hostData) };
    const found =
      providers.get(measurement + hostData) ?? inProcessEvidenceProvider(hierarchy, guest);
    providers.set(measurement + hostData, found);
    return found;
  };
  return {
    provider,
    referenceValues: ({ measurement, hostData }) => ({
      tee: 'snp',
      measurement: [measurement],
      hostData,
      products: [hierarchy.product],
      minimumTcb: { bootloader: 0, tee: 0, snp: 0, microcode: 0 },
      developmentRoots: [hierarchy.rootFingerprint],
    }),
    prover: (launch) => {
      const collector = provider(launch);
      return {
        evidenceTypes: ['snp'],
        prove: async (reportData) => encodeEvidence(await collector.collect(reportData)),
      };
    },
  };
}

export async function makeIdentity(): Promise<ChannelIdentity> {
  const identity = createIncarnationIdentity();
  return {
    privateKeyPem: identity.tlsKeyPem,
    certificatePem: identity.tlsCertificatePem,
    spkiDer: identity.spkiDer,
  };
}
