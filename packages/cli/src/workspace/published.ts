/** The copy of an installation's reference values in Kubernetes, for the owners' other machines. */
import { gunzipSync, gzipSync } from 'node:zlib';
import { utf8 } from '@witan/core';
import { OWNERS_MAX, parseDetachedJws, type ValidatedManifest } from '@witan/manifest';
import type { Steps } from '../kubernetes/steps.ts';
import { readText } from '../files.ts';
import type { Signer } from '../owner-keys/signer.ts';
import { isSignedByOwner, signStatement } from './signed.ts';

/** The name and namespace of an installation. */
export interface Named {
  readonly name: string;
  readonly namespace: string;
}

/** Reference values as the host presents them. */
export interface Published {
  readonly text: string;
  readonly signatures: readonly string[];
}

/** The cluster whose owners' signatures count. */
interface Cluster {
  readonly clusterId: string;
  readonly manifest: ValidatedManifest;
}

interface ConfigMap {
  readonly data?: Readonly<Record<string, unknown>>;
  readonly binaryData?: Readonly<Record<string, unknown>>;
}

const VALUES = 'reference-values.json.gz';
const BYTES_MAX = 16 * 1024 * 1024;

/** The valid signatures of owners who may update the manifest, by fingerprint. */
export function validSignatures(
  { text, signatures }: Published,
  { clusterId, manifest }: Cluster,
): ReadonlyMap<string, string> {
  const valid = signatures.filter((one) =>
    isSignedByOwner(manifest, { purpose: 'installation', clusterId, text }, one),
  );
  return new Map(valid.map((one) => [parseDetachedJws(utf8(one))?.header.owner ?? '', one]));
}

/**
 * Signs the file and stores it in a ConfigMap, with other owners' signatures of the same text.
 *
 * @throws CliError CLI_KUBECTL_FAILED
 */
export async function publishValues(
  steps: Steps,
  { name, namespace }: Named,
  file: Cluster & { readonly path: string; readonly signers: readonly Signer[] },
): Promise<void> {
  const { path, clusterId, signers } = file;
  const text = await readText(path, 'reference values');
  const signatures = [...((await fetchValues(steps, { name, namespace }))?.signatures ?? [])];
  for (const signer of signers)
    signatures.push(await signStatement(signer, { purpose: 'installation', clusterId, text }));
  // Witan 0.3.0 reads only `signature`.
  const [signature, ...others] = validSignatures({ text, signatures }, file).values();
  if (signature === undefined) return;
  const labels = { 'app.kubernetes.io/name': 'witan', 'app.kubernetes.io/instance': name };
  await steps.applyQuietly([
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: `${name}-reference-values`, namespace, labels },
      data: { signature, cosignatures: others.join('\n') },
      binaryData: { [VALUES]: gzipSync(text).toString('base64') },
    },
  ]);
}

/** @returns undefined if there is no readable copy @throws CliError CLI_KUBECTL_FAILED */
export async function fetchValues(
  steps: Steps,
  { name, namespace }: Named,
): Promise<Published | undefined> {
  const [found] = await steps.get<ConfigMap>(namespace, [`configmap/${name}-reference-values`]);
  const [packed, signature] = [found?.binaryData?.[VALUES], found?.data?.['signature']];
  if (typeof packed !== 'string' || typeof signature !== 'string') return undefined;
  const more = found?.data?.['cosignatures'];
  const others = typeof more === 'string' ? more.split('\n', OWNERS_MAX) : [];
  try {
    const bytes = gunzipSync(Buffer.from(packed, 'base64'), { maxOutputLength: BYTES_MAX });
    return { text: bytes.toString(), signatures: [signature, ...others] };
  } catch {
    return undefined;
  }
}
