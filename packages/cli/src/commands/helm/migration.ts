/** Reads the records that 0.3.0 kept in Helm's storage, each signed by one owner. */
import { gunzipSync } from 'node:zlib';
import { generalDecrypt, type GeneralJWE } from 'jose';
import { openSigners } from '../../owner-keys/signer.ts';
import { UNKNOWN_OPTIONS } from '../../revisions/details.ts';
import type { Recorded } from '../../revisions/held-values.ts';
import type { NewRevision } from '../../revisions/store.ts';
import { podsIn } from '../../rollout/old-pods.ts';
import type { Session } from '../../rollout/session.ts';
import { isSignedByOwner } from '../../workspace/signed.ts';
import { APPLICATION_ANNOTATION, withHelmRelease, type Inputs } from './record.ts';
import type { ReleaseJob } from './release.ts';

interface SignedInputs extends Inputs {
  /** The stored version of each held key. */
  readonly held: Readonly<Record<string, { readonly version: number }>>;
}

/** The record of one revision. */
export interface SignedRecord {
  readonly release: string;
  readonly namespace: string;
  readonly application: string;
  /** The generation of the manifest in which its pods were approved. */
  readonly generation: number;
  /** The digests of its pods' initdata, by workload. */
  readonly pods: Readonly<Record<string, string>>;
  /** The number of the revision that it was signed for. A rollback copies it to a later one. */
  readonly revision: number;
  /** The generation of the revision that it has replaced, or else its own. */
  readonly previous: number;
  readonly options: readonly string[];
  readonly hasValues: boolean;
  readonly inputs?: SignedInputs | undefined;
  /** Instead of `inputs`; absent too if no owner's key can decrypt. */
  readonly encrypted?: GeneralJWE | undefined;
}

const UNKNOWN_VALUES = { inputs: undefined, encrypted: undefined, hasValues: true };

/** What Helm's storage says about a revision. The host can change or replay it. */
export async function readStored(
  { helm, session: { active, steps, keys } }: ReleaseJob,
  revision: number | undefined,
): Promise<{ readonly application?: string; readonly record?: SignedRecord }> {
  if (active === undefined || revision === undefined) return {};
  const template = [APPLICATION_ANNOTATION, 'witan.dev/release']
    .map((name) => `{{ index .Release.Chart.Metadata.Annotations "${name}" }}`)
    .join('|');
  const argv = ['get', 'all', helm.release, `--revision=${revision}`, `--template=${template}`];
  const [, application = '', signature = '', text = ''] =
    /^([a-z0-9-]*)\|(?:(\S+) (.*))?$/s.exec((await helm.output(argv)).trim()) ?? [];
  if (application !== '') return { application };
  const { manifest, clusterId } = active;
  const statement = { purpose: 'helm-release', clusterId, text } as const;
  if (!isSignedByOwner(manifest, statement, signature)) return {};
  const record = JSON.parse(text) as SignedRecord;
  if (record.release !== helm.release || record.namespace !== helm.namespace) return {};
  // One owner of a larger threshold must not choose the values that another one signs.
  const own = (await openSigners(steps.context, keys)).map(({ fingerprint }) => fingerprint);
  const owners = manifest.owners.filter(({ fingerprint }) => own.includes(fingerprint));
  const isTrusted =
    manifest.updateThreshold === 1 ||
    isSignedByOwner({ ...manifest, owners }, statement, signature);
  const values = isTrusted ? {} : UNKNOWN_VALUES;
  return { application: record.application, record: { ...record, ...values } };
}

/** Whether a record has exactly the workloads of a revision, with pods that it accepts (I15). */
export function describes({ pods }: SignedRecord, revision: NewRevision): boolean {
  const digests = Object.values(pods);
  return (
    digests.length === revision.part.workloads.size &&
    digests.every((one) => revision.pods.has(one))
  );
}

/**
 * Completes the revision that ran last. If the host withholds its record or replays an older one,
 * its values are unknown, and it may have had more options (I13).
 */
export async function migrateLatest(
  { session, options }: ReleaseJob,
  recorded: Recorded,
  draft: NewRevision,
  record: SignedRecord | undefined,
): Promise<NewRevision> {
  const unknown = [...draft.options, UNKNOWN_OPTIONS];
  if (record?.application !== recorded.revisions.application)
    return options.adopt === true ? draft : { ...draft, options: unknown };
  const isAccepted = describes(record, draft);
  const newest = podsIn(draft.part);
  if (isAccepted && Object.values(record.pods).every((one) => newest.has(one)))
    return await migrate(session, recorded, draft, record);
  // A record with earlier pods that are still accepted is also what a failed upgrade leaves.
  const values = isAccepted ? {} : UNKNOWN_VALUES;
  const stale = await migrate(session, recorded, draft, { ...record, ...values });
  return { ...stale, options: [...new Set([...stale.options, ...unknown])] };
}

/** Completes a revision with the options and values of its signed record. */
export async function migrate(
  session: Session,
  recorded: Recorded,
  draft: NewRevision,
  record: SignedRecord,
): Promise<NewRevision> {
  const { release, namespace, revision, hasValues } = record;
  const opened = await openInputs(session, record);
  const held = Object.entries(opened?.held ?? {}).map(
    ([name, { version }]) =>
      [name, { origin: 'stored', inputs: [], serial: 0, importedVersion: version }] as const,
  );
  const known = {
    ...draft,
    options: record.options.map((name) =>
      name === 'holdSecrets' ? '--hold-secrets' : `--${name}`,
    ),
    ...(opened && {
      held: new Map(held),
      secrets: new Map(held.map(([name]) => [name, undefined])),
    }),
  };
  const { config = {}, defaults = {} } = opened ?? {};
  const inputs = opened || !hasValues ? { config, defaults } : undefined;
  return await withHelmRelease(recorded, known, { release, namespace, revision }, { inputs });
}

/** @returns undefined if none of the session's keys can decrypt them */
async function openInputs(
  { steps: { context }, keys }: Session,
  { inputs, encrypted }: SignedRecord,
): Promise<SignedInputs | undefined> {
  if (encrypted === undefined) return inputs;
  for (const { fingerprint, privateKey: key } of await openSigners(context, keys)) {
    if (key === undefined) continue;
    if (!encrypted.recipients.some(({ header }) => header?.kid === fingerprint)) continue;
    const { plaintext } = await generalDecrypt(encrypted, key);
    return JSON.parse(gunzipSync(plaintext).toString()) as SignedInputs;
  }
  return undefined;
}
