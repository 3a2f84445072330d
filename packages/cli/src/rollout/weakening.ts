/** Stops a change that weakens an application, unless an option names the weakening (I16). */
import { fieldsOf } from '@witan/core';
import { ALLOW_UNPROTECTED } from '@witan/kubernetes';
import { heldName, INITDATA_ANNOTATION, type ValidatedManifest } from '@witan/manifest';
import { withRevisions } from '../applications/merge.ts';
import { initdataIn, partOf } from '../applications/parts.ts';
import { hasContainers, isKind, titleOf, type KubeObject } from '../kubernetes/objects.ts';
import { CliError } from '../errors.ts';
import { fingerprintOf, logSettingsIn } from '../protections/log-readers.ts';
import type { Documents } from '../protections/documents.ts';
import { refuseDowngrades, weakerGuests } from '../protections/downgrades.ts';
import { missingIn, reviewOf } from '../protections/review.ts';
import { UNKNOWN_OPTIONS, type Details } from '../revisions/details.ts';
import { INITDATA_FILE } from '../revisions/store.ts';
import { refuseExposingShared } from './other-users.ts';
import type { Next } from './revision-steps.ts';

/** The options that name a weakening. */
export interface WeakeningOptions {
  /** IDs from the list of protections, names of options, or `confidential`. */
  readonly allowWeaker?: readonly string[];
  readonly allowNamespace?: readonly string[];
  readonly exposeSecret?: readonly string[];
  readonly mesh?: boolean;
  readonly holdSecrets?: boolean;
  readonly strict?: boolean;
  /** Whether `--encrypt-logs` or `--log-reader` was given, and not only inherited. */
  readonly namesLogReaders?: boolean;
  readonly policy?: boolean;
  readonly anyCluster?: boolean;
  readonly allowDowngrade?: boolean;
}

/** A protection that a change drops. */
export interface Weakening {
  readonly id: string;
  readonly text: string;
}

/** The switches that stay on until their `--no-` form is given. */
export const PROTECTIVE = { mesh: 'mesh', holdSecrets: 'hold-secrets', strict: 'strict' } as const;

/**
 * Items that say nothing about the change: other checks cover platforms, guests and claims, and the
 * rest depends on the cluster's owners or on which files this machine has.
 */
const NOT_COMPARED = new Set([
  'initdata',
  'default-policy',
  'kernel-parameters',
  'lost-writes',
  'volume-escrow',
  'former-owners',
  'former-approvers',
  'simulated',
  'debug',
  'migration',
  'isolation',
  'minimum-tcb',
  'tcb-status',
  'registers',
  'boot-additions',
]);

/** @throws CliError CLI_PROTECTION_DROPPED */
export function refuseWeakenings(found: readonly Weakening[], options: WeakeningOptions): void {
  const named: Readonly<Record<string, boolean>> = {
    mesh: options.mesh === false,
    'hold-secrets': options.holdSecrets === false,
    strict: options.strict === false,
    policy: options.policy === false,
    'log-readers': options.namesLogReaders === true,
    binding: options.anyCluster === true,
    gpu: options.allowDowngrade === true,
  };
  const open = found.filter(({ id }) => named[id] !== true && !options.allowWeaker?.includes(id));
  if (open.length === 0) return;
  const fields = {
    found: open.map(({ text }) => text).join('; '),
    option: [...new Set(open.map(({ id }) => `--allow-weaker ${id}`))].join(' '),
  };
  throw new CliError('CLI_PROTECTION_DROPPED', { fields });
}

/** Derived secrets and volumes belong to a workload's name, in whichever namespace it runs. */
function refuseOtherNamespace(
  before: readonly string[],
  after: readonly string[],
  { allowNamespace = [] }: WeakeningOptions,
): void {
  const added = after.filter((one) => !before.includes(one) && !allowNamespace.includes(one));
  if (before.length === 0 || added.length === 0) return;
  const fields = { expected: before.join(', '), found: added.join(', ') };
  throw new CliError('CLI_NAMESPACE_CHANGED', { fields });
}

/** @param plain the objects of `after` that have pods which are not confidential */
function droppedDecisions(
  before: Details,
  after: Details,
  plain: readonly string[],
): readonly Weakening[] {
  const isUnknown =
    before.options.includes(UNKNOWN_OPTIONS) && !after.options.includes(UNKNOWN_OPTIONS);
  const off = Object.values(PROTECTIVE).filter((id) => !after.options.includes(`--${id}`));
  return [
    ...off.flatMap((id) => {
      if (before.options.includes(`--${id}`)) return { id, text: `--${id} is no longer on` };
      // The manifest shows who is in the mesh.
      return isUnknown && id !== 'mesh'
        ? { id, text: `no current record shows whether --${id} was on` }
        : [];
    }),
    ...[...before.objects.values()]
      .filter((title) => plain.includes(title))
      .map((title) => ({ id: 'confidential', text: `${title} is no longer confidential` })),
  ];
}

/** Compares what is enforced for the newest pods of an application in two manifests (I13). */
export function droppedProtections(
  before: ValidatedManifest,
  after: ValidatedManifest,
  application: string | undefined,
  documents: Documents,
): readonly Weakening[] {
  const old = missingByWorkload(before, application, documents);
  const idsOf = (names: readonly string[]): ReadonlySet<string> =>
    new Set(names.flatMap((name) => old.get(name) ?? []).map(({ id }) => id));
  // A new workload is compared with the others of its application.
  const ofPeers = application === undefined || old.size === 0 ? undefined : idsOf([...old.keys()]);
  const weaker = [...missingByWorkload(after, application, documents)].flatMap(
    ([name, missing]) => {
      const known = old.has(name) ? idsOf([name]) : ofPeers;
      if (known === undefined) return [];
      // Without a known, current policy, the old pods had none of the protections that it enforces.
      const wasOpen = known.has('initdata') || known.has('policy');
      const isNew = ({ id }: Weakening): boolean =>
        !known.has(id) && !NOT_COMPARED.has(id) && (!wasOpen || id === 'binding');
      const isUnmeshed =
        before.mesh?.workloads.has(name) === true && !after.mesh?.workloads.has(name);
      const volumes = (before.workloads.get(name)?.encryptedVolumes ?? []).filter(
        (one) => !after.workloads.get(name)?.encryptedVolumes.includes(one),
      );
      return [
        ...missing.filter(isNew),
        ...(isUnmeshed ? [{ id: 'mesh', text: 'leaves the mesh' }] : []),
        ...changedCertificates(before, after, name),
        ...volumes.map((one) => ({
          id: 'encrypted-volumes',
          text: `loses the encrypted volume ${one}`,
        })),
      ].map(({ id, text }) => ({ id, text: `${name}: ${text}` }));
    },
  );
  // Helm deletes the claim of a workload that a forgotten value has turned off.
  const removed = [...before.workloads.values()]
    .filter(
      ({ name, encryptedVolumes }) =>
        old.has(name) && encryptedVolumes.length > 0 && !after.workloads.has(name),
    )
    .map(({ name }) => ({
      id: 'encrypted-volumes',
      text: `${name} is removed with its encrypted volumes`,
    }));
  return [...weaker, ...removed];
}

/** A rollback or a stale file must not end HTTPS, or bring back a key that was replaced (I15). */
function changedCertificates(
  before: ValidatedManifest,
  after: ValidatedManifest,
  workload: string,
): readonly Weakening[] {
  const [old, now] = [before, after].map(({ mesh }) =>
    mesh?.workloads.get(workload)?.certificates?.join(', '),
  );
  if (old === undefined || old === now) return [];
  return [
    { id: 'certificates', text: `presents ${now ?? 'no public certificate'} instead of ${old}` },
  ];
}

function missingByWorkload(
  manifest: ValidatedManifest,
  application: string | undefined,
  documents: Documents,
): ReadonlyMap<string, readonly Weakening[]> {
  const newest = [...manifest.workloads]
    .filter(([, one]) => one.application === application)
    .map(
      ([name, one]) =>
        [name, { ...one, referenceValues: one.referenceValues.slice(0, 1) }] as const,
    );
  const items = missingIn(
    reviewOf({ ...manifest, coordinators: [], workloads: new Map(newest) }, documents),
  );
  const missing = new Map<string, Weakening[]>(newest.map(([name]) => [name, []]));
  for (const item of items)
    for (const name of new Set(item.subjects)) missing.get(name)?.push(item);
  return missing;
}

/** The objects whose pods are not confidential, unless their annotation says that this is meant. */
function plainIn(objects: readonly KubeObject[]): readonly string[] {
  const isPlain = (one: KubeObject): boolean =>
    !JSON.stringify(one).includes(`"${INITDATA_ANNOTATION}":`) &&
    one.metadata.annotations?.[ALLOW_UNPROTECTED] !== 'true';
  return objects.filter(isPlain).map(titleOf);
}

/** A first record is made from the initdata that Kubernetes has, which the host can withhold. */
function unknownPods({ part, files }: Details): readonly Weakening[] {
  return [...part.workloads]
    .filter(([, one]) => !files.has(INITDATA_FILE + initdataIn(one.referenceValues[0])))
    .map(([name]) => ({
      id: 'initdata',
      text: `the images, namespace and protections of ${name} are unknown, and may change`,
    }));
}

/** A rollback must not silently bring back a reader of the logs whom owners have removed (I15). */
function addedReaders(before: Details, after: Details, documents: Documents): readonly Weakening[] {
  const readersIn = ({ part }: Details): readonly string[] =>
    [...part.workloads.values()].flatMap(
      ({ referenceValues: [newest] }) => logSettingsIn(documents.get(initdataIn(newest))).readers,
    );
  const known = new Set(readersIn(before));
  return [...new Set(readersIn(after))]
    .filter((key) => !known.has(key))
    .map((key) => ({ id: 'log-readers', text: `the key ${fingerprintOf(key)} can read the logs` }));
}

/** The keys of the Secrets among these objects, as `NAMESPACE/SECRET/KEY`. */
export function secretNamesIn(objects: readonly KubeObject[]): readonly string[] {
  return objects
    .filter((one) => isKind(one, 'Secret'))
    .flatMap((one) => {
      const { data, stringData } = fieldsOf(one);
      const keys = Object.keys({ ...fieldsOf(data), ...fieldsOf(stringData) });
      return keys.map((key) => heldName(one.metadata.namespace, one.metadata.name, key));
    });
}

/** What a revision records as `unprotected`, for the checks of a later rollback to it. */
export function unprotectedIn(
  objects: readonly KubeObject[],
  held: ReadonlyMap<string, unknown>,
): readonly string[] {
  const keys = secretNamesIn(objects).filter((name) => !held.has(name));
  return [...plainIn(objects.filter(hasContainers)), ...keys].toSorted();
}

/**
 * The one check of a new revision against the current one.
 *
 * @param objects those of the new revision, if they are known
 * @param unprotected for a rollback, the plain workloads and Secret keys that it returns to
 * @throws CliError CLI_NAMESPACE_CHANGED, CLI_PROTECTION_DROPPED, CLI_DOWNGRADE_REFUSED
 */
export function refuseWeakerRevision(
  { revisions, revision, documents, source, allowed }: Next,
  options: WeakeningOptions,
  objects: readonly KubeObject[],
  unprotected: readonly string[] = [],
): void {
  const { application, current, unfinished, reader } = revisions;
  if (current === undefined || reader === undefined) return;
  refuseOtherNamespace(current.namespaces, revision.namespaces, options);
  const active = reader.deployment.manifest;
  const only = ({ part }: Details): ValidatedManifest =>
    withRevisions(active, application, { part, source, list: undefined }, allowed);
  // A protection counts from the moment that its revision has succeeded.
  const isInstalled = partOf(active, application).workloads.size > 0;
  const before =
    isInstalled && (unfinished ?? revisions.promoted) === undefined ? active : only(current);
  const after = only(revision);
  if (!options.allowDowngrade) refuseDowngrades(weakerGuests(before, after, documents));
  const dropped = droppedProtections(before, after, application, documents);
  const formers =
    revision === current || unfinished === undefined ? [current] : [current, unfinished];
  const isReleased = (name: string): boolean =>
    !revision.secrets.has(name) && formers.some(({ secrets }) => secrets.has(name));
  refuseExposingShared(
    active,
    application,
    [...secretNamesIn(objects), ...unprotected].filter(isReleased),
    options.exposeSecret,
  );
  const unmarked = objects.filter(({ metadata }) => !metadata.annotations?.['witan.dev/held']);
  refuseWeakenings(
    [
      ...(revision === current ? [] : unknownPods(current)),
      ...droppedDecisions(current, revision, [...plainIn(objects), ...unprotected]),
      ...[...new Set([...secretNamesIn(unmarked), ...unprotected])]
        .filter(isReleased)
        .map((name) => ({ id: 'hold-secrets', text: `${name} is no longer held` })),
      ...dropped,
      ...addedReaders(unfinished ?? current, revision, documents),
    ],
    options,
  );
}
