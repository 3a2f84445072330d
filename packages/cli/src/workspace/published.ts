/** The copy of an installation's reference values in Kubernetes, for the owners' other machines. */
import { gunzipSync, gzipSync } from 'node:zlib';
import type { Steps } from '../kubernetes/steps.ts';
import { readText } from '../files.ts';
import type { Signer } from '../owner-keys/signer.ts';
import { signStatement } from './signed.ts';

/** The name and namespace of an installation. */
export interface Named {
  readonly name: string;
  readonly namespace: string;
}

/** Reference values as the host presents them. */
export interface Published {
  readonly text: string;
  readonly signature: string;
}

interface ConfigMap {
  readonly data?: Readonly<Record<string, unknown>>;
  readonly binaryData?: Readonly<Record<string, unknown>>;
}

const VALUES = 'reference-values.json.gz';
const BYTES_MAX = 16 * 1024 * 1024;

/** Signs the file and stores it in a ConfigMap. @throws CliError CLI_KUBECTL_FAILED */
export async function publishValues(
  steps: Steps,
  { name, namespace }: Named,
  file: { readonly path: string; readonly clusterId: string; readonly signer: Signer },
): Promise<void> {
  const { path, clusterId, signer } = file;
  const text = await readText(path, 'reference values');
  const labels = { 'app.kubernetes.io/name': 'witan', 'app.kubernetes.io/instance': name };
  await steps.applyQuietly([
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: `${name}-reference-values`, namespace, labels },
      data: {
        signature: await signStatement(signer, { purpose: 'installation', clusterId, text }),
      },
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
  try {
    const bytes = gunzipSync(Buffer.from(packed, 'base64'), { maxOutputLength: BYTES_MAX });
    return { text: bytes.toString(), signature };
  } catch {
    return undefined;
  }
}
