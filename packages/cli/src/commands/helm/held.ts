/** What Kubernetes and the terminal get in place of a release's held values. */
import { randomBytes } from 'node:crypto';
import { utf8 } from '@witan/core';
import {
  readSources,
  secretKeysIn,
  withSecretValues,
  type DeploymentFile,
} from '@witan/kubernetes';
import { isKind, titleOf, type KubeObject } from '../../kubernetes/objects.ts';
import type { Steps } from '../../kubernetes/steps.ts';
import { isNamed } from '../../revisions/held-values.ts';
import type { Values } from '../../secrets/values.ts';
import type { ReleaseJob } from './release.ts';

const PLACEHOLDER = 'held-by-witan';
/** Shorter values occur in any text by chance. */
const MASKED_CHARS_MIN = 8;

/** The values in the Secrets of these files. */
export function secretValuesIn(files: readonly DeploymentFile[], namespace: string): Values {
  const keys = secretKeysIn(readSources(files), namespace, () => undefined);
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
  files: readonly DeploymentFile[],
  names: readonly string[],
): Promise<readonly DeploymentFile[]> {
  if (names.length === 0) return files;
  const known = [...(await liveValues(job, names)).values()].find(isPlaceholder);
  const value = known ?? utf8(`${PLACEHOLDER}-${randomBytes(12).toString('hex')}`);
  return withSecretValues(files, job.helm.namespace, new Map(names.map((name) => [name, value])));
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

/** The chart's notes for the terminal. */
export function maskNotes(notes: string, values: readonly Uint8Array[]): string {
  return values
    .map((value) => Buffer.from(value))
    .filter(({ length }) => length >= MASKED_CHARS_MIN)
    .flatMap((value) => [value.toString('base64'), value.toString().trim()])
    .filter((text) => text !== '')
    .reduce((masked, text) => masked.replaceAll(text, `<${PLACEHOLDER}>`), notes);
}
