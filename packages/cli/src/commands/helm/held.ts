/** What Kubernetes gets in place of a release's held values. */
import { randomBytes } from 'node:crypto';
import { utf8 } from '@witan/core';
import {
  readSources,
  secretKeysIn,
  withSecretValues,
  type DeploymentFile,
} from '@witan/kubernetes';
import { isKind, objectsIn, titleOf, type KubeObject } from '../../kubernetes/objects.ts';
import type { Steps } from '../../kubernetes/steps.ts';
import { isNamed } from '../../revisions/held-values.ts';
import type { Values } from '../../secrets/values.ts';
import { isHook, type ReleaseJob } from './release.ts';
import { PLACEHOLDER } from './render/masking.ts';

/** Files, and the objects in them. */
interface Parsed {
  readonly files: readonly DeploymentFile[];
  readonly objects: readonly KubeObject[];
}

/** Saves parsing the other files. */
function mayHaveSecret({ text }: DeploymentFile): boolean {
  return /\bSecret(?:List)?\b/.test(text);
}

/** The values in the Secrets of these files. */
export function secretValuesIn(files: readonly DeploymentFile[], namespace: string): Values {
  const keys = secretKeysIn(readSources(files.filter(mayHaveSecret)), namespace, () => undefined);
  return new Map(keys.map(({ name, value }) => [name, value]));
}

/** The values that Kubernetes has in the Secrets of these held names. */
export async function liveValues(
  { session, helm }: ReleaseJob,
  names: readonly string[],
): Promise<Values> {
  const secrets = names.map((held) => {
    const [namespace = '', name = ''] = held.split('/');
    return { apiVersion: 'v1', kind: 'Secret', metadata: { namespace, name } };
  });
  const live = await session.steps.live([
    ...new Map(secrets.map((one) => [titleOf(one), one])).values(),
  ]);
  return secretValuesIn(
    live.map((one) => ({ name: titleOf(one), text: JSON.stringify(one) })),
    helm.namespace,
  );
}

/** Whether a value is what `withPlaceholders` writes. */
export function isPlaceholder(value: Uint8Array): boolean {
  return new RegExp(`^${PLACEHOLDER}-[0-9a-f]{24}$`).test(Buffer.from(value).toString());
}

/**
 * Fills the held keys with a random text, in case a program outside of Witan takes it for its
 * password. An upgrade keeps the text: the policies of running pods would refuse a new one.
 */
export async function withPlaceholders(
  job: ReleaseJob,
  { files, objects }: Parsed,
  names: readonly string[],
): Promise<Parsed> {
  if (names.length === 0) return { files, objects };
  const { namespace } = job.helm;
  const known = [...(await liveValues(job, names)).values()].find(isPlaceholder);
  const value = known ?? utf8(`${PLACEHOLDER}-${randomBytes(12).toString('hex')}`);
  const values = new Map(names.map((name) => [name, value]));
  const filled = files.flatMap((file) =>
    mayHaveSecret(file) ? withSecretValues([file], namespace, values) : file,
  );
  const changed = objectsIn(
    filled.filter(({ text }, at) => text !== files[at]?.text),
    namespace,
  );
  // A hook can have the name of a regular Secret.
  const keyOf = (one: KubeObject): string => `${one.apiVersion} ${titleOf(one)} ${isHook(one)}`;
  const secrets = new Map(
    changed.filter((one) => isKind(one, 'Secret')).map((one) => [keyOf(one), one]),
  );
  return { files: filled, objects: objects.map((one) => secrets.get(keyOf(one)) ?? one) };
}

/**
 * Replaces the placeholders in the Secrets that an upgrade does not touch, such as hooks.
 *
 * @param names those that are no longer held
 */
export async function writeBack(
  steps: Steps,
  objects: readonly KubeObject[],
  names: readonly string[],
): Promise<void> {
  const secrets = objects.filter(
    (one) =>
      isKind(one, 'Secret') &&
      names.some((name) => isNamed(name, [`${one.metadata.namespace}/${one.metadata.name}`])),
  );
  const live = new Set((await steps.live(secrets)).map(titleOf));
  if (live.size > 0) await steps.applyQuietly(secrets.filter((one) => live.has(titleOf(one))));
}
