/** The imported secrets that the active manifest grants to an attested workload. */
import {
  decodeEvidence,
  measuredConfigDigest,
  readConfigDigestUnverified,
  wantedConfigDigest,
} from '@witan/attestation';
import { bytesEqual, fromHex, type Crypto } from '@witan/core';
import { revisionsInUse, secretsOfPod, type StateView } from '@witan/state-machine';
import { PublicError } from '@witan/transport';
import { clusterOf, currentView, type ServiceContext } from '../context.ts';
import type { ReleasedSecret } from './secrets.ts';

/** Secrets up to this total size are sent without delay. */
const UNPACED_BYTES_MAX = 64 * 1024;

/**
 * The digest of a pod's initdata, if its values depend on it. Azure's evidence has only a hash of
 * it, so it is taken from the reference values.
 *
 * @param appraised evidence that was accepted for the workload
 */
export function initdataOf(
  view: Pick<StateView, 'manifest'>,
  name: string,
  appraised: Uint8Array | undefined,
  crypto: Crypto,
): string | undefined {
  const workload = view.manifest?.workloads.get(name);
  if (!workload || !appraised || revisionsInUse(view, workload).length === 0) return undefined;
  const evidence = decodeEvidence(appraised);
  const measured = readConfigDigestUnverified(evidence);
  const digest = workload.referenceValues
    .filter(({ tee }) => tee === evidence.kind)
    .map(wantedConfigDigest)
    .find((one) => bytesEqual(measuredConfigDigest(evidence.kind, fromHex(one), crypto), measured));
  // TDX pads a SHA-256 digest with zeros.
  return digest?.replace(/(?<=^.{64})0+$/, '');
}

/** A pod's imported secrets. One without a value has version 0. */
export function importedSecretsOf(
  view: StateView,
  workload: string,
  initdata: string | undefined,
): ReleasedSecret[] {
  return secretsOfPod(view, workload, initdata).map(({ name, version, value }) =>
    value ? { name, version, value } : { name, version: 0, value: new Uint8Array() },
  );
}

/**
 * Runs before a certificate is recorded. Pods that wait for a secret must not fill the log with
 * certificates. After a change all pods renew at once, so large responses take turns (I10).
 *
 * @throws PublicError SECRET_NOT_SET if `needsAll` and a secret has no value
 */
export async function awaitSecrets(
  context: ServiceContext,
  workload: string,
  evidence: Uint8Array | undefined,
  needsAll: boolean,
): Promise<void> {
  const secretsIn = (view: StateView): ReleasedSecret[] =>
    importedSecretsOf(view, workload, initdataOf(view, workload, evidence, context.crypto));
  const secrets = secretsIn(clusterOf(context).state.machine);
  if (needsAll && secrets.some(isMissing)) {
    const missing = secretsIn(await currentView(context)).find(isMissing);
    if (missing !== undefined) {
      const fields = { secret: missing.name, nextStep: `witan secret set ${missing.name}` };
      const message = 'an imported secret of the workload has no value';
      throw new PublicError('FAILED_PRECONDITION', 'SECRET_NOT_SET', message, fields);
    }
  }
  const bytes = secrets.reduce((sum, { value }) => sum + value.byteLength, 0);
  if (bytes > UNPACED_BYTES_MAX) await context.trustWatch.pace(bytes);
}

function isMissing({ version }: ReleasedSecret): boolean {
  return version === 0;
}
