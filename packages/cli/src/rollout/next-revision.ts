/** Generates an application's next revision from Kubernetes objects, for `deploy` and `helm`. */
import { rm } from 'node:fs/promises';
import { findCopies, type SecretKey } from '@witan/kubernetes';
import { onlyApplication } from '../applications/parts.ts';
import { CliError, missingOption } from '../errors.ts';
import { objectsIn, titleOf, type KubeObject } from '../kubernetes/objects.ts';
import { namedReaders } from '../protections/log-readers.ts';
import { recordsFor } from '../protections/launches.ts';
import {
  isNamed,
  type HeldOptions,
  type HeldValues,
  type Recorded,
} from '../revisions/held-values.ts';
import type { Revision } from '../revisions/revision.ts';
import { INITDATA_FILE, type NewRevision, type Revisions } from '../revisions/store.ts';
import { readersOf } from './other-users.ts';
import { podsOf } from './recorded.ts';
import type { Next } from './revision-steps.ts';
import type { Session } from './session.ts';
import {
  PROTECTIVE,
  refuseWeakenings,
  refuseWeakerRevision,
  secretNamesIn,
  unprotectedIn,
  type WeakeningOptions,
} from './weakening.ts';
import { usersOf } from '../manifests/secret-users.ts';
import type { GenerateOptions, GenerateResult, GenerateSettings } from '../generator/generate.ts';

/** The options of a command that makes a revision. */
export interface RevisionOptions
  extends
    GenerateSettings,
    HeldOptions,
    Pick<WeakeningOptions, 'allowWeaker' | 'allowNamespace' | 'namesLogReaders'> {
  readonly exposeSecret?: readonly string[];
  readonly allowLostWrites?: boolean;
}

/** What differs between `deploy` and `helm`. */
interface Generator {
  readonly generate: (more: Partial<GenerateOptions>) => Promise<GenerateResult>;
  readonly chooseHeld: (keys: readonly SecretKey[]) => Promise<HeldValues> | HeldValues;
  readonly complete?: (draft: NewRevision, objects: readonly KubeObject[]) => Promise<NewRevision>;
}

/** A revision with its Kubernetes objects. */
export interface Generated {
  readonly next: Next;
  readonly generated: GenerateResult;
  readonly objects: readonly KubeObject[];
}

const EXPOSE = '--expose-secret=';
const LOG_READER = '--log-reader=';
const RUNTIME_CLASS = '--runtime-class=';

/** Adds the current revision's options: a forgotten flag must not remove a protection (I13). */
export async function withInherited<Options extends RevisionOptions>(
  options: Options,
  { all, current, unfinished }: Pick<Revisions, 'all' | 'current' | 'unfinished'>,
): Promise<Options> {
  const before = current?.options ?? [];
  if (before.includes('--config') && options.config === undefined) {
    const expected = 'the configuration file, as for the previous revision';
    const next = 'pass --config FILE again, because a revision does not keep that file';
    throw missingOption({ option: '--config', expected, found: 'nothing' }, next);
  }
  const valuesOf = (flag: string, list = before): readonly string[] =>
    list.filter((one) => one.startsWith(flag)).map((one) => one.slice(flag.length));
  const switches = Object.entries(PROTECTIVE).filter(([, name]) => before.includes(`--${name}`));
  const [runtimeClass] = valuesOf(RUNTIME_CLASS);
  // The host can fail a rollout, which must not bring a removed reader back (I15).
  const latest = unfinished?.options ?? before;
  const namesLogReaders = options.encryptLogs === true || options.logReader !== undefined;
  const isLogReaderKept = options.logReader === undefined && options.encryptLogs !== false;
  if (isLogReaderKept && !namesLogReaders && current && !unfinished)
    refuseUndoneReaders(current, all);
  return {
    ...Object.fromEntries(switches.map(([key]) => [key, true])),
    ...(runtimeClass !== undefined && { runtimeClass }),
    ...((latest.includes('--encrypt-logs') || namesLogReaders) && { encryptLogs: true }),
    ...options,
    namesLogReaders,
    logReaderKeys: isLogReaderKept ? valuesOf(LOG_READER, latest) : await namedReaders(options),
    exposeSecret: [...new Set([...valuesOf(EXPOSE), ...(options.exposeSecret ?? [])])].toSorted(),
  };
}

/** After a rollback, only owners know whether their change of readers should still hold. */
function refuseUndoneReaders(current: Revision, all: readonly Revision[]): void {
  const readersOfLogs = ({ options }: Revision): string =>
    options.filter((one) => one === '--encrypt-logs' || one.startsWith(LOG_READER)).join();
  const kept = readersOfLogs(current);
  const undone = all.filter(({ base }) => base === current.digest);
  if (kept === '' || undone.every((one) => readersOfLogs(one) === kept)) return;
  const expected = 'the new readers, --no-encrypt-logs, or --encrypt-logs to keep the old ones';
  const found = 'a change of readers that was rolled back';
  const next = 'pass --log-reader FILE for each reader, or one of the other two options';
  throw missingOption({ option: '--log-reader', expected, found }, next);
}

/** The options as a revision records them. */
export function recordedOptions(options: RevisionOptions): readonly string[] {
  const { mesh, holdSecrets, strict, config, runtimeClass, exposeSecret = [] } = options;
  return [
    mesh === true && '--mesh',
    holdSecrets === true && '--hold-secrets',
    strict === true && '--strict',
    config !== undefined && '--config',
    runtimeClass !== undefined && RUNTIME_CLASS + runtimeClass,
    options.encryptLogs === true && '--encrypt-logs',
    ...(options.logReaderKeys ?? []).map((key) => LOG_READER + key),
    ...exposeSecret.map((name) => EXPOSE + name),
  ].filter((one) => one !== false);
}

/** Completes the user's options for `generate` with what the session knows. */
export function generateOptions(
  { steps, workspace, keep, version, publicKeys, areListed }: Session,
  { owner: _named, ...settings }: GenerateSettings,
): GenerateSettings {
  const kubernetes = settings.kubernetes ?? (version && `1.${version.oldest}`);
  if (kubernetes === undefined)
    steps.noteOnce('Warning: the Kubernetes version is unknown, so native sidecars are not used.');
  const { upgradeDone: _done, ...first } = settings;
  const always: Partial<GenerateOptions> = {
    referenceValues: workspace.referenceValues,
    isApplied: true,
    ...(kubernetes !== undefined && { kubernetes }),
    ...((keep === undefined || areListed) && publicKeys.length > 0 && { owner: publicKeys }),
  };
  return keep === undefined ? { ...first, ...always } : { ...settings, ...always, keep };
}

/**
 * Nothing is signed or sent yet.
 *
 * @throws CliError for a weakening that no option names, and those of `generate`
 */
export async function generateRevision(
  session: Session,
  recorded: Recorded,
  options: RevisionOptions & { readonly namespace: string },
  generator: Generator,
): Promise<Generated> {
  const { revisions, stored } = recorded;
  const { current, all, unfinished } = revisions.inherited;
  let held: HeldValues = { secrets: new Map(), held: new Map() };
  const generated = await generator.generate({
    // A tag keeps the digest that it had last.
    pinnedTags: new Map(
      [...all.toReversed(), current, unfinished].flatMap((one) => [...(one?.tags ?? [])]),
    ),
    // A deployer's pods could name its own key as an approver of Coordinators (I12).
    ...(revisions.distrustsDeployers && { carriedBinding: await revisions.binding(current) }),
    storedSecrets: [...new Set([...stored.names, ...grantedIn(session.active)])],
    releasesHeld: options.holdSecrets === false,
    claims: claimOptions(session, options, all),
    identifyHeld: async (keys) => {
      held = await generator.chooseHeld(keys);
      const own = [...held.held].filter(([, { serial }]) => serial > 0);
      return new Map(own.map(([name, { serial }]) => [name, String(serial)]));
    },
  });
  const objects = objectsIn(generated.files, options.namespace);
  await refuseCopies(generated, options, await formerValues(recorded, held, objects, options));
  const unprotected = unprotectedIn(objects, held.secrets);
  const draft = { ...draftOf(recorded, generated, options), ...held, unprotected };
  const revision = revisions.add((await generator.complete?.(draft, objects)) ?? draft);
  const { documents, source, base } = generated;
  const allowed = { ...base, upgradeDone: options.upgradeDone === true };
  const next = { ...recorded, revision, documents, source, allowed };
  refuseWeakerRevision(next, options, objects);
  await refusePlaceholders(session, next, objects, options);
  return { next, generated, objects };
}

/** The stored values that must stay from the host, also those of a Secret that is gone now. */
async function formerValues(
  { revisions, stored }: Recorded,
  { secrets }: HeldValues,
  objects: readonly KubeObject[],
  { holdSecrets }: RevisionOptions,
): Promise<readonly Pick<SecretKey, 'name' | 'value'>[]> {
  const present = new Set(secretNamesIn(objects));
  const names = new Set(revisions.all.flatMap((one) => [...one.secrets.keys()]));
  const refs = [...names]
    .filter((name) => secrets.has(name) || (!present.has(name) && holdSecrets !== false))
    .flatMap((name) => stored.refOf(name) ?? []);
  await stored.read(refs, false);
  return refs.map((ref) => ({ name: ref.name, value: stored.peek(ref) ?? new Uint8Array() }));
}

/** Kubernetes has no real value for a held key, and other workloads may read it from there. */
async function refusePlaceholders(
  { steps, active }: Session,
  { revisions: { current }, revision }: Next,
  objects: readonly KubeObject[],
  options: RevisionOptions,
): Promise<void> {
  const granted = new Set([...(current?.secrets.keys() ?? []), ...grantedIn(active)]);
  const added = [...revision.secrets.keys()].filter((name) => !granted.has(name));
  const own = new Set([...objects.map(titleOf), ...(current?.objects.values() ?? [])]);
  const others = (await readersOf(steps, added)).filter((title) => !own.has(title));
  const text = 'gets a placeholder until it is deployed with --share-secret';
  refuseWeakenings(
    others.map((title) => ({ id: 'other-users', text: `${title} ${text}` })),
    options,
  );
}

function grantedIn(active: Session['active']): readonly string[] {
  return active === undefined ? [] : [...usersOf(active.manifest).keys()];
}

/** Lets `generate` encrypt new claims, and stop for those whose writes would be lost. */
export function claimOptions(
  { steps }: Session,
  { allowLostWrites = false }: RevisionOptions,
  earlier: readonly Revision[],
): NonNullable<GenerateOptions['claims']> {
  return {
    encrypted: [...new Set(earlier.flatMap(({ encryptedClaims }) => encryptedClaims))],
    existing: (namespace) => steps.get(namespace, ['persistentvolumeclaims,statefulsets']),
    allowLostWrites,
  };
}

/** @param stored values that the input may lack @throws CliError CLI_HELD_VALUE_EXPOSED */
export async function refuseCopies(
  { files, held, out }: GenerateResult,
  { exposeSecret, dryRun }: RevisionOptions,
  stored: readonly Pick<SecretKey, 'name' | 'value'>[] = [],
): Promise<void> {
  const searched = [...stored, ...held].filter(
    ({ name, value }) => value.length > 0 && !isNamed(name, exposeSecret),
  );
  const [copy] = findCopies(files, new Map(searched.map(({ name, value }) => [name, value])));
  if (copy === undefined) return;
  // The generated files have the copy too.
  if (dryRun !== true) await rm(out, { recursive: true, force: true });
  throw new CliError('CLI_HELD_VALUE_EXPOSED', { fields: { ...copy } });
}

function draftOf(
  { revisions }: Recorded,
  generated: GenerateResult,
  options: RevisionOptions,
): Omit<NewRevision, keyof HeldValues> {
  const { part, tags, encryptedClaims, workloads, documents, merged } = generated;
  const pods = podsOf(part);
  const launches = recordsFor(
    { ...onlyApplication(merged, revisions.application), coordinators: [] },
    documents,
  );
  const files = [...documents].filter(
    ([digest, one]) => pods.has(digest) || launches.includes(one),
  );
  return {
    part,
    pods,
    tags,
    encryptedClaims,
    namespaces: [...new Set(namespacesOf(generated).values())].toSorted(),
    options: recordedOptions(options),
    objects: new Map(workloads.map(({ name, object }) => [name, object])),
    files: revisions.addFiles(
      new Map(
        files
          .map(([digest, { bytes }]) => [INITDATA_FILE + digest, bytes] as const)
          .toSorted(([one], [other]) => (one < other ? -1 : 1)),
      ),
    ),
    values: undefined,
    helm: undefined,
  };
}

/** False for a value that is malformed, or that stands in for one, as in a SOPS file. */
export function isImportable({ isValid, placeholder }: SecretKey): boolean {
  return isValid && placeholder?.isCertain !== true;
}

/** The namespace of each workload, by the digest of its initdata. */
export function namespacesOf({ workloads }: GenerateResult): ReadonlyMap<string, string> {
  return new Map(
    workloads.map(({ hostData, object }) => [hostData, object.split(/[ /]/)[1] ?? '']),
  );
}

/** Whether a pod needs the Pod Security level `privileged`. */
export function needsPrivileges({ simulated, workloads }: GenerateResult): boolean {
  return workloads.some((one) => !simulated || one.isMeshed || one.encryptedVolumes.length > 0);
}
