/** Finds guest policies in YAML, in initdata or in a standalone file. */
import { Buffer } from 'node:buffer';
import { gunzipSync } from 'node:zlib';
import { utf8 } from '@witan/core';
import {
  AGENT_POLICY_ENTRY,
  INITDATA_ANNOTATION,
  ManifestError,
  readInitdata,
  unpackInitdata,
} from '@witan/manifest';
import { field } from '../fields.ts';
import { objectsOf } from '../objects/objects.ts';
import { findPods } from '../objects/pods.ts';
import { readSources, type DeploymentFile } from '../yaml/source.ts';
import { readPolicyRego, type ReadPolicy } from './rego.ts';

/** A pod and its guest policy; the policy is undefined unless Witan generated it. */
export interface FoundPolicy {
  readonly name: string;
  readonly policy: ReadPolicy | undefined;
}

/** @throws KubernetesError for YAML that kubectl would not take */
export function findPolicies(file: DeploymentFile): readonly FoundPolicy[] {
  const { name, text } = file;
  if (text.includes('\npackage agent_policy\n') && !text.startsWith('version')) {
    return [{ name, policy: readPolicyRego(text) }];
  }
  if (text.startsWith('version = ')) return [{ name, policy: policyIn(utf8(text)) }];
  const { confidential } = findPods(objectsOf(readSources([file])), 'default');
  return confidential.map((pod) => {
    const annotation = field(pod.annotations, INITDATA_ANNOTATION)?.value;
    const policy = typeof annotation === 'string' ? policyIn(utf8(annotation)) : undefined;
    return { name: `${pod.object.kind} ${pod.name}`, policy };
  });
}

/** @param initdata as it is, or packed for the annotation */
export function policyIn(initdata: Uint8Array): ReadPolicy | undefined {
  try {
    const document = unpackInitdata(initdata, (packed, maxOutputLength) =>
      gunzipSync(Buffer.from(packed), { maxOutputLength }),
    );
    return readPolicyRego(readInitdata(document).get(AGENT_POLICY_ENTRY) ?? '');
  } catch (error) {
    if (error instanceof ManifestError) return undefined;
    throw error;
  }
}
