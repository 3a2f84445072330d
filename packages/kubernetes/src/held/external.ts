/**
 * Holds the Secrets that pods refer to but the files do not define, such as a chart's
 * `existingSecret`. Kubernetes is not asked for their keys, because the host would choose them.
 */
import { textList } from '@witan/core';
import { heldName, isHeldName } from '@witan/manifest';
import { fromEach, namedObjects, type NamedObject } from '../objects/named.ts';
import { productsOf } from '../objects/producers.ts';
import { clip, KubernetesError } from '../errors.ts';
import { invalid } from '../fields.ts';
import type { HeldKeys } from '../policy/contents.ts';
import { attempt, type Report } from '../report.ts';
import type { Source } from '../yaml/source.ts';
import { proxyReading } from './hold-all.ts';
import { secretReferences, type SecretReference } from './references.ts';
import type { SecretRule } from './secrets.ts';

/** What decides whether such a Secret is held. */
export interface ExternalSettings {
  readonly namespace: string;
  /** `--hold-secrets`. */
  readonly holdsAll: boolean;
  readonly rules: readonly SecretRule[];
  /** The held names that the Coordinators know. */
  readonly stored: readonly string[];
  /** Those that other applications receive. Kubernetes has no real value for them. */
  readonly ofOthers: readonly string[];
}

/** A Secret that is not in the files, with the path of its first use. */
interface External extends Pick<SecretReference, 'namespace' | 'name' | 'path'> {
  /** `NAMESPACE/SECRET`. */
  readonly id: string;
  readonly uses: readonly SecretReference[];
}

/** The referenced Secrets that neither the files nor a controller's resource in them define. */
export function externalSecrets(
  sources: readonly Source[],
  namespace: string,
): readonly External[] {
  return externalIn(namedObjects(sources, namespace));
}

function externalIn(objects: readonly NamedObject[]): readonly External[] {
  const defined = new Set(
    fromEach(objects, (one) =>
      (one.type === 'Secret' ? [one.name] : productsOf(one)).map(
        (name) => `${one.namespace}/${name}`,
      ),
    ),
  );
  const byId = Map.groupBy(secretReferences(objects), (one) => `${one.namespace}/${one.name}`);
  return [...byId].flatMap(([id, uses]) =>
    uses[0] === undefined || defined.has(id) ? [] : [{ ...uses[0], id, uses }],
  );
}

/** @param sources in which the confidential pods have been selected */
export function holdExternal(
  sources: readonly Source[],
  settings: ExternalSettings,
  report: Report,
): { readonly secrets: readonly HeldKeys[]; readonly warnings: readonly string[] } {
  const objects = namedObjects(sources, settings.namespace);
  const bySecret = (names: readonly string[]): ReadonlyMap<string, readonly string[]> =>
    Map.groupBy(names, (name) => name.split('/', 2).join('/'));
  const [stored, ofOthers] = [bySecret(settings.stored), bySecret(settings.ofOthers)];
  const warnings: string[] = [];
  const hold = (secret: External): readonly HeldKeys[] => {
    const { id, namespace, name, path, uses } = secret;
    const mark = settings.rules.findLast(({ matches }) => matches(secret))?.held;
    if (mark === 'false') {
      if (ofOthers.has(id)) throw heldByOthers(secret);
      return [];
    }
    const known = [
      ...(stored.get(id) ?? []).map((one) => one.slice(id.length + 1)),
      ...(mark === undefined || mark === 'true' ? [] : textList(mark)),
    ];
    const holdsAll = mark === undefined ? settings.holdsAll : mark === 'true';
    if (known.length === 0 && !(holdsAll && uses.some((one) => one.isProtected))) return [];
    const reader = known.length === 0 && !mark && proxyReading(secret, objects, settings.namespace);
    if (reader) {
      warnings.push(
        `Secret ${id} is not held, because ${reader} reads it; the host sees its values`,
      );
      return [];
    }
    const keys = keysOf(secret, known, holdsAll);
    warnings.push(...warningsOf(secret, keys));
    const held = new Map(keys.map((key) => [key, heldName(namespace, name, key)]));
    const unfit = [...held.values()].find((one) => !isHeldName(one));
    if (unfit === undefined) return held.size === 0 ? [] : [{ namespace, name, held }];
    throw invalid({ path, value: unfit }, 'NAMESPACE/NAME/KEY with at most 253 characters');
  };
  const secrets = externalIn(objects).flatMap((one) => attempt(report, () => hold(one)) ?? []);
  return { secrets, warnings };
}

/**
 * A volume cannot mix held files with the host's, so the keys that it names are always held.
 *
 * @throws KubernetesError KUBERNETES_SECRET_KEYS_UNKNOWN
 */
function keysOf(
  { id, name, uses }: External,
  known: readonly string[],
  holdsAll: boolean,
): readonly string[] {
  const required = uses.filter(({ isProtected, isOptional }) => isProtected && !isOptional);
  const whole = required.find(({ isWhole }) => isWhole);
  if (whole !== undefined && known.length === 0) {
    throw new KubernetesError('KUBERNETES_SECRET_KEYS_UNKNOWN', {
      path: whole.path,
      expected:
        `witan secret set ${clip(id)}/KEY --from-file FILE for each key, or ` +
        `"secrets: [{ name: ${clip(name)}, keys: [KEY] }]" in the --config file; ` +
        '"held: false" instead of the keys leaves the Secret to the host',
      found: `no keys for Secret ${clip(id)}`,
    });
  }
  const named = required.filter(({ isVolume }) => holdsAll || isVolume).flatMap(({ keys }) => keys);
  return [...new Set([...known, ...named])].toSorted();
}

function warningsOf({ id, uses }: External, keys: readonly string[]): readonly string[] {
  const command = `witan secret set ${id}/KEY --from-file FILE`;
  if (keys.length === 0) {
    return [
      `the optional Secret ${id} has no held value, so the host can supply it; to hold it, run ` +
        `${command}, and then this command again`,
    ];
  }
  const mayLackKeys = ({ isWhole, isVolume, keys: named }: SecretReference): boolean =>
    isWhole || (isVolume && named.some((key) => !keys.includes(key)));
  if (!uses.some(mayLackKeys)) return [];
  return [
    `pods get only the held keys of Secret ${id} (${keys.join(', ')}); add others with ${command}`,
  ];
}

function heldByOthers({ id, path }: External): KubernetesError {
  return new KubernetesError('KUBERNETES_FIELD_INVALID', {
    path,
    expected: `--share-secret ${clip(id)} instead of "held: false", or another Secret`,
    found: 'a Secret that another application holds, so Kubernetes does not have its values',
  });
}
