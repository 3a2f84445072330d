/**
 * Checks that certificates belong to pods that a manifest accepts. The argument is in
 * docs/security/verified-connections.md.
 */
import { toPem } from '@witan/attestation';
import {
  certificatePem,
  PeerVerifier,
  spkiFingerprint,
  trustDomainOf,
  workloadSpiffeId,
  type Chain,
} from '@witan/keys';
import { generationOfSerial } from '@witan/manifest';
import type { RecordedIdentity } from '../owner/identities.ts';
import type { SettledDeployment } from '../responses/deployment.ts';
import type { DialerOptions } from './types.ts';

/**
 * @param deployment must have been read before this call, so that its revocations are included
 * @param isKnown whether it has passed before. Its pod cannot change, so it needs no record
 * @returns for each chain, why it is refused; undefined if it is accepted
 * @throws ClientError
 */
export async function refusalsOf(
  { client, workload }: DialerOptions,
  deployment: SettledDeployment,
  chains: readonly Chain[],
  isKnown: (chain: Chain) => boolean,
): Promise<readonly (string | undefined)[]> {
  if (chains.length === 0) return [];
  const { certificates } = await client.getRootCertificates();
  const { revocationLists } = await client.getRevocations();
  const records = await client.getIdentities(
    chains.map(serialOf).filter((one) => /^[0-9a-f]{32}$/.test(one)),
  );
  const { found, unknownUpTo } = await client.getRemovals('rule', [workload]);
  const narrowedIn = found.get(workload)?.generation ?? (unknownUpTo < Infinity ? unknownUpTo : 0);
  const verifier = new PeerVerifier({
    spiffeId: workloadSpiffeId(trustDomainOf(deployment.clusterId), workload),
    rootsPem: [deployment.rootCertificate, ...certificates].map(certificatePem).join(''),
    crlPems: revocationLists.map((der) => toPem('X509 CRL', der)),
  });
  return chains.map((chain) => {
    const verdict = verifier.verify(chain);
    if (verdict.kind === 'unknown-ca') return "the cluster has no CRL for the certificate's CA";
    if (verdict.kind !== 'valid') return verdict.detail;
    if (verdict.peer.workload !== workload) return `a pod of workload ${verdict.peer.workload}`;
    const key = spkiFingerprint(chain.leaf.publicKey.export({ type: 'spki', format: 'der' }));
    const record = records.find(
      (one) =>
        one.serial === serialOf(chain) && one.spkiSha256 === key && one.workload === workload,
    );
    if (record?.isRevoked === true) return 'the certificate is revoked';
    const stale =
      (record?.generation ?? generationOfSerial(serialOf(chain))) < narrowedIn
        ? `the pod may still have a rule that generation ${narrowedIn} removed; restart it`
        : undefined;
    if (isKnown(chain)) return stale;
    // After a loss, the records would belong to another history than the manifest.
    if (client.known.floor?.epoch !== deployment.epoch) return 'the cluster has just recovered';
    return refusalOfRecord(record, deployment.mark.generation) ?? stale;
  });
}

/** A CRL can lack a revoked certificate after a restore, or if the cluster's clocks are wrong. */
function refusalOfRecord(
  record: RecordedIdentity | undefined,
  generation: number,
): string | undefined {
  if (record === undefined) return 'the cluster has no record of the certificate; restart the pod';
  const isCovered =
    record.isRevoked === false ? record.generation <= generation : record.generation === generation;
  return isCovered
    ? undefined
    : `generation ${record.generation}, not ${generation}; restart the pod, or run witan upgrade`;
}

function serialOf({ leaf }: Chain): string {
  return leaf.serialNumber.toLowerCase();
}
