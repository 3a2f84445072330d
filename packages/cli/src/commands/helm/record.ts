/**
 * What `witan helm` stores with each revision. The host controls Helm's storage, so the record is
 * signed, and values that include held ones are encrypted to the owners.
 */
import { createPublicKey } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { SettledDeployment } from '@witan/client';
import { isObject } from '@witan/core';
import { loadApprovalKey } from '@witan/keys';
import type { Owner } from '@witan/manifest';
import { generalDecrypt, GeneralEncrypt, type GeneralJWE } from 'jose';
import type { Session } from '../deploy/session.ts';
import { readKeyFile } from '../../owner-keys/key-file.ts';
import { openSigner } from '../../owner-keys/signer.ts';
import { isTokenUri } from '../../owner-keys/token-uri.ts';
import { configurationOf } from '../../protections/documents.ts';
import { isSignedByOwner, signStatement } from '../../workspace/signed.ts';
import type { Helm } from './client.ts';

/** Values of a chart. */
export type ChartValues = Readonly<Record<string, unknown>>;

/** The part of a record that can reveal held values. */
export interface Inputs {
  /** The values that the user supplied. */
  readonly config: ChartValues;
  /** The chart's own values. */
  readonly defaults: ChartValues;
  /** By name of each held key: the digest of the supplied value, and the stored version. */
  readonly held: Readonly<Record<string, { readonly digest: string; readonly version: number }>>;
}

/** The record of one revision. */
export interface ReleaseRecord {
  readonly release: string;
  readonly namespace: string;
  readonly application: string;
  /** Identifies the run of `witan helm` that created the revision. */
  readonly run: string;
  /** The generation of the manifest in which its pods were approved. */
  readonly generation: number;
  /** The digests of its pods' initdata, by workload. */
  readonly pods: Readonly<Record<string, string>>;
  /** The number of the revision that it was signed for. A rollback copies it to a later one. */
  readonly revision: number;
  /** The generation of the revision that it has replaced, or else its own. */
  readonly previous: number;
  /** The names of the protective options that were given. */
  readonly options: readonly string[];
  readonly hasValues: boolean;
  readonly inputs?: Inputs;
  /** Instead of `inputs`; absent too if no owner's key can decrypt. */
  readonly encrypted?: GeneralJWE;
}

/** The annotation of the stored chart that holds the record. */
export const RECORD_ANNOTATION = 'witan.dev/release';

/** @returns the signature and the record, separated by a space */
export async function signRecord(
  { steps, keys }: Session,
  clusterId: string,
  record: ReleaseRecord,
): Promise<string> {
  const text = JSON.stringify(record);
  const signer = await openSigner(steps.context, keys[0] ?? '');
  return `${await signStatement(signer, { purpose: 'helm-release', clusterId, text })} ${text}`;
}

/** @returns undefined unless a current owner has signed one for this release and this cluster */
export async function readRecord(
  helm: Helm,
  active: SettledDeployment | undefined,
  revision: number | undefined,
): Promise<ReleaseRecord | undefined> {
  if (active === undefined || revision === undefined) return undefined;
  const template = `{{ index .Release.Chart.Metadata.Annotations "${RECORD_ANNOTATION}" }}`;
  const argv = ['get', 'all', helm.release, `--revision=${revision}`, `--template=${template}`];
  const [, signature = '', text = ''] =
    /^(\S+) (.*)$/s.exec((await helm.output(argv)).trim()) ?? [];
  const statement = { purpose: 'helm-release', clusterId: active.clusterId, text } as const;
  if (!isSignedByOwner(active.manifest, statement, signature)) return undefined;
  const record = JSON.parse(text) as ReleaseRecord;
  return record.release === helm.release && record.namespace === helm.namespace
    ? record
    : undefined;
}

/**
 * Whether the manifest still accepts the pods of a record. The host can present any record that an
 * owner has ever signed, and the next revision must not build on a retired one (I15).
 */
export function isAccepted(
  { active }: Pick<Session, 'active'>,
  { application, pods }: ReleaseRecord,
): boolean {
  const listed = Object.entries(pods).flatMap(([name, digest]) => {
    const workload = active?.manifest.workloads.get(name);
    if (workload?.application !== application) return [];
    return workload.referenceValues.some((one) => configurationOf(one) === digest);
  });
  // An upgrade that failed has already removed the workloads that its chart lacks.
  return listed.length > 0 && listed.every(Boolean);
}

/** Encrypts to every owner who may update. Nothing can be encrypted to an Ed25519 key. */
export async function encryptInputs(
  inputs: Inputs,
  owners: readonly Owner[],
): Promise<Pick<ReleaseRecord, 'encrypted'>> {
  const able = owners.filter((one) => one.roles.includes('update') && one.keyKind !== 'ed25519');
  if (able.length === 0) return {};
  const jwe = new GeneralEncrypt(gzipSync(JSON.stringify(inputs)));
  jwe.setProtectedHeader({ enc: 'A256GCM' });
  for (const { publicKey, keyKind, fingerprint: kid } of able) {
    const key = createPublicKey({ key: Buffer.from(publicKey), format: 'der', type: 'spki' });
    const alg = keyKind === 'rsa' ? 'RSA-OAEP-256' : 'ECDH-ES+A256KW';
    jwe.addRecipient(key).setUnprotectedHeader({ alg, kid });
  }
  return { encrypted: await jwe.encrypt() };
}

/** @returns undefined if none of the session's keys can decrypt them */
export async function openInputs(
  { steps: { context }, keys }: Session,
  record: ReleaseRecord | undefined,
): Promise<Inputs | undefined> {
  const { inputs, encrypted } = record ?? {};
  if (encrypted === undefined) return inputs;
  for (const path of keys.filter((one) => !isTokenUri(one))) {
    const { fingerprint } = await openSigner(context, path);
    if (!encrypted.recipients.some(({ header }) => header?.kid === fingerprint)) continue;
    const key = await readKeyFile(context, path, loadApprovalKey);
    const { plaintext } = await generalDecrypt(encrypted, key);
    const opened: unknown = JSON.parse(gunzipSync(plaintext).toString());
    if (isObject(opened)) return opened as unknown as Inputs;
  }
  return undefined;
}
