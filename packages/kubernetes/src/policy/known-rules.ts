/** Identifies the rules of a guest policy by their digest: anybody can write a `policy.rego`. */
import { createHash } from 'node:crypto';
import { KubernetesError } from '../errors.ts';
import type { PodPolicy } from './document.ts';
import { HEAD, policyRego, readPolicyRego } from './rego.ts';
import { isWellFormed } from './well-formed.ts';

/** The rules of a `policy.rego`. */
export interface Rules {
  /** `outdated`: those of an earlier release, which have known holes. */
  readonly state: 'current' | 'outdated' | 'unknown';
  /** SHA-256 of the text before the pod's data, or of all of it where there is none; hex. */
  readonly digest: string;
  /** The pod's data. What it means under unknown rules is unknown too. */
  readonly pod: PodPolicy | undefined;
}

/** Digests of the rules of earlier releases. A release that changes the rules adds the old ones. */
const OUTDATED: readonly string[] = [
  'a6e07872c44a933cbdcae4d57902251fc3a27a7d5fcb9df71e83068f7b8aa0ee',
  '23a4e3b40fe6fdba3acd5e8262d594e8dd1b3faa064d23d834f6479476c8845f', // 0.2.0
];

/** The pods of a deployment share their rules, which are hashed only once. */
let last: { readonly rules: string; readonly digest: string } | undefined;

/** @param text a `policy.rego` */
export function rulesOf(text: string): Rules {
  const at = text.lastIndexOf(HEAD);
  const rules = at === -1 ? text : text.slice(0, at);
  if (last?.rules !== rules)
    last = { rules, digest: createHash('sha256').update(rules).digest('hex') };
  const { digest } = last;
  const pod = readPolicyRego(text)?.pod;
  if (pod === undefined) return { state: 'unknown', digest, pod };
  if (isWellFormed(pod) && isGenerated(text, pod)) return { state: 'current', digest, pod };
  return { state: OUTDATED.includes(digest) ? 'outdated' : 'unknown', digest, pod };
}

/** Only the exact bytes count: Rego and JSON may disagree on others, such as duplicate keys. */
function isGenerated(text: string, pod: PodPolicy): boolean {
  try {
    return policyRego(pod, '') === text;
  } catch (error) {
    if (error instanceof KubernetesError) return false;
    throw error;
  }
}
