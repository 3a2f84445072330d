/**
 * The kubelet resolves environment variables, so the host would see and choose those that come from
 * a Secret. Each gets a placeholder instead. Its key goes into a volume, which is measured or held
 * like any other, and from which the launcher reads the value.
 */
import { createHash } from 'node:crypto';
import { isFinal } from '../../objects/placeholders.ts';
import { KubernetesError, clip } from '../../errors.ts';
import { asFields, optionalList } from '../../fields.ts';
import { secretVariables, variablesToFill, type SecretVariable } from '../secret-uses.ts';
import { keysIn, placeholderOf } from '../../launcher/placeholders.ts';
import {
  VARIABLES_PATH,
  VARIABLES_PREFIX,
  type SecretKeyName,
} from '../../launcher/placeholders.ts';
import { HOST_PREFIX, HELD_ANNOTATION } from '../../objects/names.ts';
import { textIn } from '../../objects/pods.ts';
import { addMounts, reserved } from '../injector.ts';
import type { Injector, InputContainer, PodDraft } from '../injector.ts';
import { addMeasuredVolume } from '../volumes/pinned-contents.ts';

/** Protects the variables from Secrets in the files, and warns of the others. */
export const protectedVariables: Injector = { inject };

function inject(pod: PodDraft): void {
  const { applications, source, findHeld, warnings } = pod;
  const [seen, chosen] = [new Set<string>(), new Set<string>()];
  const note = (variable: SecretKeyName & { readonly name: string }, isMeasured: boolean): void => {
    const { name, secret, key } = variable;
    const values = source.contents('Secret', secret, 'environment');
    const isSealed = Buffer.from(values?.get(key) ?? [])
      .toString()
      .startsWith('sealed.');
    if (findHeld(secret)?.has(key) === true || values?.has(key) === false || isSealed) return;
    (isMeasured ? seen : chosen).add(`${clip(name)} (Secret ${clip(secret)})`);
  };
  for (const container of applications) {
    const fromObjects: { name: string; value: string }[] = [];
    for (const variable of secretVariables(container, source.contents)) {
      const { name, entry } = variable;
      const value = placeholderOf(variable);
      if (entry === undefined && isRedefined(pod, container, variable)) continue;
      if (!isProtected(pod, variable)) note(variable, false);
      else if (entry === undefined) fromObjects.push({ name, value });
      else delete Object.assign(entry, { value })['valueFrom'];
    }
    // `env` overrides `envFrom`. These come first, so that the owner's entries can refer to them.
    if (fromObjects.length > 0) (container.value.env ??= []).unshift(...fromObjects);
    const keys = [...variablesToFill(container)].flatMap(([name, value]) =>
      keysIn(value).map((key) => ({ ...key, name })),
    );
    for (const key of keys) note(key, true);
    mountKeys(pod, container, keys);
  }
  dropUnusedVolumes(pod);
  const advice = `hold the Secret with --hold-secrets or ${HELD_ANNOTATION}`;
  const warn = (names: ReadonlySet<string>, can: string): void => {
    if (names.size === 0) return;
    warnings.push(`the host ${can} the environment variables ${[...names].join(', ')}; ${advice}`);
  };
  warn(chosen, 'sees and can change');
  warn(seen, 'sees');
}

/** Without a policy, measuring would protect nothing. */
function isProtected(pod: PodDraft, variable: SecretVariable): boolean {
  const { findHeld, isEnforced, source } = pod;
  if (findHeld(variable.secret)?.has(variable.key) === true) return true;
  const isChanging = [variable.secret, '*'].some((name) => source.changing.has(`secret/${name}`));
  const value = source.contents('Secret', variable.secret, 'environment')?.get(variable.key);
  return isEnforced && !isChanging && isFinal(value);
}

/**
 * Whether `env` sets a variable of `envFrom` again.
 *
 * @throws KubernetesError KUBERNETES_SECRET_NOT_HELD if it uses a held value before that
 */
function isRedefined(
  { findHeld }: PodDraft,
  container: InputContainer,
  { name, secret, key }: SecretVariable,
): boolean {
  const entries = optionalList(container, 'env').map(asFields);
  const index = entries.findIndex((entry) => textIn(entry, 'name') === name);
  const use = entries
    .slice(0, index + 1)
    .find((one) => textIn(one, 'value')?.includes(`$(${name})`));
  if (use === undefined || findHeld(secret)?.has(key) !== true) return index !== -1;
  throw new KubernetesError('KUBERNETES_SECRET_NOT_HELD', {
    path: use.path,
    expected: `another name for the entry of env that replaces ${clip(name)} of envFrom`,
    found: `$(${clip(name)}) before that entry, where it would be empty`,
  });
}

/** A container gets only its own keys. Containers with the same keys share a volume. */
function mountKeys(pod: PodDraft, container: InputContainer, keys: readonly SecretKeyName[]): void {
  const mounts = optionalList(container, 'volumeMounts').map(asFields);
  const taken = mounts.find(({ value }) => value['mountPath'] === VARIABLES_PATH);
  if (taken !== undefined && !String(taken.value['name']).startsWith(VARIABLES_PREFIX)) {
    throw reserved(taken, 'a mount that Witan makes', `a volume at ${VARIABLES_PATH}`);
  }
  if (keys.length === 0) {
    if (taken !== undefined) container.value.volumeMounts?.splice(mounts.indexOf(taken), 1);
    return;
  }
  const sources = [...new Set(keys.map(({ secret }) => secret))].toSorted().map((name) => {
    const own = new Set(keys.filter(({ secret }) => secret === name).map(({ key }) => key));
    return {
      secret: { name, items: [...own].toSorted().map((key) => ({ key, path: `${name}/${key}` })) },
    };
  });
  const hash = createHash('sha256').update(JSON.stringify(sources)).digest('hex');
  const name = VARIABLES_PREFIX + hash.slice(0, 12);
  if (!addMeasuredVolume(pod, { name, projected: { sources } })) {
    throw new KubernetesError('KUBERNETES_CONTENT_UNKNOWN', {
      path: container.path,
      expected: `the Secrets ${sources.map(({ secret }) => clip(secret.name)).join(', ')}`,
      found: 'a placeholder for a key that is not in the files',
    });
  }
  if (taken !== undefined) Object.assign(taken.value, { name });
  else addMounts(container.value, { name, mountPath: VARIABLES_PATH, readOnly: true });
}

/** An earlier run may have added a volume for other keys. */
function dropUnusedVolumes({ spec, applications, previous }: PodDraft): void {
  if (previous.size === 0) return;
  const used = applications
    .flatMap(({ value }) => value.volumeMounts ?? [])
    .map(({ name }) => name);
  spec.value.volumes &&= spec.value.volumes.filter((volume) => {
    const name = String(volume.name).replace(HOST_PREFIX, '');
    return !name.startsWith(VARIABLES_PREFIX) || used.includes(name);
  });
}
