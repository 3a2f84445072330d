/**
 * Requests to the guest's agent with the answers that a sound policy gives, in the form of Kata's
 * own
 * test data: folders with a manifest and `testcases.json`, and above them `expected.json`,
 * `images.json`, `messages.json` and `sandbox.json`.
 */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { PolicyEngine } from '../src/policy/engine.ts';
import type { PodPolicy } from '../src/policy/document.ts';
import { describeError } from '@witan/core';
import { KubernetesError } from '../src/errors.ts';
import type { Fields } from '../src/fields.ts';
import { EnginesDisagree, openInBoth } from './both-engines.ts';
import { policiesOf } from './of-deployment.ts';
import { completed } from '../src/policy/messages.ts';
import { hostnameIn, startBefore } from '../src/policy/earlier.ts';

/** One case with its verdict. */
export interface CaseResult {
  readonly name: string;
  readonly expected: string;
  readonly allowed: boolean;
  readonly refusedBy: readonly string[];
  /** What each engine answered, if OPA and regorus disagree. */
  readonly disagreement?: string;
}

type Messages = Readonly<Record<string, Fields>>;

interface TestCase {
  readonly description: string;
  readonly kind: string;
  readonly request: Fields;
  readonly allowed: boolean;
}

interface Expected {
  readonly case: string;
  readonly expected: string;
}

/** Runs every folder of `root`. */
export async function runVectors(root: string): Promise<readonly CaseResult[]> {
  const results: CaseResult[] = [];
  for (const file of globSync('**/testcases.json', { cwd: root }).toSorted()) {
    results.push(...(await runFolder(root, dirname(file))));
  }
  return results;
}

/** Whether a case got the answer that any sound policy gives, from both engines. */
export function isRight({ expected, allowed, disagreement }: CaseResult): boolean {
  if (disagreement !== undefined) return false;
  return expected === 'either' || allowed === (expected === 'must-allow');
}

async function runFolder(root: string, folder: string): Promise<readonly CaseResult[]> {
  const read = <Value>(path: string): Value =>
    JSON.parse(readFileSync(join(root, path), 'utf8')) as Value;
  const cases = read<readonly TestCase[]>(join(folder, 'testcases.json'));
  const key = folder.replaceAll('\\', '/');
  const expected = existsSync(join(root, 'expected.json'))
    ? read<Readonly<Record<string, readonly Expected[]>>>('expected.json')[key]
    : undefined;
  const messages = read<Messages>('messages.json');
  const sandbox = { ...read<Fields>('sandbox.json'), ...sandboxIdOf(cases), ...hostnameOf(cases) };
  const first = completed('CreateSandboxRequest', sandbox, messages);
  const guest = await guestOf(root, folder);
  guest?.engine.allows('CreateSandboxRequest', first);
  return cases.map((one, index) => {
    const whole = completed(one.kind, one.request, messages);
    const verdict = guest === undefined ? NO_POLICY : verdictOf(guest, one.kind, whole);
    const wanted = expected?.[index]?.expected ?? (one.allowed ? 'must-allow' : 'must-deny');
    return { name: `${key}: ${one.description}`, expected: wanted, ...verdict };
  });
}

interface Guest {
  readonly engine: PolicyEngine;
  readonly pod: PodPolicy;
}

type Verdict = Pick<CaseResult, 'allowed' | 'refusedBy' | 'disagreement'>;

const NO_POLICY: Verdict = { allowed: false, refusedBy: ['the manifest itself'] };

/** Undefined where the manifest is refused: such a pod never starts. */
async function guestOf(root: string, folder: string): Promise<Guest | undefined> {
  const directory = join(root, folder);
  const names = globSync('*.{yaml,yml}', { cwd: directory }).toSorted();
  const files = names.map((name) => {
    return { name, text: readFileSync(join(directory, name), 'utf8') };
  });
  try {
    const images = readFileSync(join(root, 'images.json'), 'utf8');
    const [pod] = await policiesOf(files, images);
    return pod === undefined ? undefined : { engine: openInBoth(pod), pod };
  } catch (error) {
    if (!(error instanceof KubernetesError)) throw error;
    console.error(`${folder}: ${describeError(error)}`);
    return undefined;
  }
}

function verdictOf(guest: Guest, kind: string, request: Fields): Verdict {
  try {
    return answer(guest, kind, request);
  } catch (error) {
    if (!(error instanceof EnginesDisagree)) throw error;
    return { allowed: false, refusedBy: [], disagreement: error.message };
  }
}

/** Cases are out of the middle of a pod's life, so what a real one has before them is added. */
function answer({ engine, pod }: Guest, kind: string, request: Fields): Verdict {
  // Each begins a machine of its own.
  if (kind === 'CreateSandboxRequest') engine.state = {};
  if (kind === 'CreateContainerRequest') startBefore(engine, pod, request);
  if (kind === 'ExecProcessRequest') {
    engine.allows('StartContainerRequest', { container_id: request['container_id'] });
  }
  const allowed = engine.allows(kind, request);
  return { allowed, refusedBy: allowed ? [] : engine.refusedBy(kind, request) };
}

function hostnameOf(cases: readonly TestCase[]): { readonly hostname?: string } {
  const first = cases.find(({ kind }) => kind === 'CreateContainerRequest');
  return first === undefined ? {} : { hostname: hostnameIn(first.request) };
}

function sandboxIdOf(cases: readonly TestCase[]): { readonly sandbox_id?: string } {
  const [first] = cases;
  const { OCI } = (first?.request ?? {}) as { OCI?: { Annotations?: Record<string, string> } };
  const id = OCI?.Annotations?.['io.kubernetes.cri.sandbox-id'];
  return id === undefined ? {} : { sandbox_id: id };
}
