/**
 * Mutated requests for a comparison with Kata's real agent. `npm run test:kata` sends those that
 * the policy allows, and records what the agent did for each class. Other tests use that record.
 */
import { EMPTY_GUEST_FILE } from '../src/objects/names.ts';
import type { PodPolicy } from '../src/policy/document.ts';
import type { PolicyEngine } from '../src/policy/engine.ts';
import type { HostedPod } from './host/types.ts';
import { lifeOf, type Asked } from './host.ts';
import { mutantsOf } from './attacks/mutations.ts';
import { plainPolicy } from './plain-policy.ts';
import { spellingsOf } from './attacks/spellings.ts';

/** Requests whose effect is observed together. */
export interface Stage {
  readonly setUp: readonly Asked[];
  readonly requests: readonly Asked[];
  /** The classes of mutants that are tried in this stage. */
  readonly classes: RegExp;
}

/** A stage with one mutated request. */
export interface Trial {
  /** The message, the place and the change. */
  readonly name: string;
  readonly requests: readonly Asked[];
  readonly mutated: Asked;
}

/** By class, what the agent did: `same`, `error`, or the names of the properties that differed. */
export type Outcomes = Readonly<Record<string, readonly string[]>>;

/** Written by `npm run test:kata -- --record DIR`. */
export const OUTCOMES_FILE: URL = new URL('agent-outcomes.json', import.meta.url);

const IMAGE = `registry.example.com/app@sha256:${'1'.repeat(64)}`;

/** Has what the start gate and the mesh rely on. The host chooses the value of `WORD`. */
export const TRIED: HostedPod = {
  name: 'web',
  images: { [IMAGE]: { Entrypoint: ['/app'], Env: ['LEVEL=info'] } },
  spec: {
    securityContext: { runAsUser: 0, runAsGroup: 1000, fsGroup: 2000 },
    containers: [
      {
        name: 'app',
        image: IMAGE,
        args: ['--mode=safe', 'two words'],
        env: [
          { name: 'LEVEL', value: 'quiet' },
          { name: 'WORD', valueFrom: { secretKeyRef: { name: 'login', key: 'word' } } },
        ],
        securityContext: {
          allowPrivilegeEscalation: false,
          capabilities: { drop: ['ALL'], add: ['CHOWN', 'KILL'] },
        },
        readinessProbe: { exec: { command: ['/ready', '--quiet'] } },
        volumeMounts: [
          { name: 'gate', mountPath: '/gate', readOnly: true },
          { name: 'cache', mountPath: '/run' },
          { name: 'empty', mountPath: '/etc/hosts', readOnly: true },
        ],
      },
    ],
    volumes: [
      { name: 'gate', emptyDir: { medium: 'Memory' } },
      { name: 'cache', emptyDir: { medium: 'Memory' } },
      { name: 'empty', hostPath: { path: EMPTY_GUEST_FILE } },
    ],
  },
};

/** The policy of `TRIED`, with the rules for the mesh. */
export async function triedPolicy(): Promise<PodPolicy> {
  return { ...(await plainPolicy(TRIED)), mesh: true };
}

const NEIGHBOR = {
  toIPAddress: { family: 0, address: '10.244.0.1', mask: '' },
  device: 'eth0',
  lladdr: '66:74:9f:6a:96:02',
  state: 128,
  flags: 0,
};

/** The stages of a pod's start. */
export function stages(): Readonly<Record<'network' | 'sandbox' | 'container', Stage>> {
  const life = lifeOf(TRIED);
  const of = (about: RegExp, kind = /^(Copy|Create|Start|Exec)/): readonly Asked[] =>
    life.filter((one) => about.test(one.about) && kind.test(one.kind));
  const request = { neighbors: { ARPNeighbors: [NEIGHBOR] } };
  const neighbors = { kind: 'AddARPNeighborsRequest', request, about: 'network' };
  const sandbox = of(/^sandbox/i);
  return {
    network: { setUp: [], requests: [...of(/^network/, /^/), neighbors], classes: /^/ },
    // The other fields of the sandbox's container have the same rules as those of any container.
    sandbox: { setUp: [], requests: sandbox, classes: /^CreateSandbox|\.(CgroupsPath|Sysctl)/ },
    container: { setUp: sandbox, requests: of(/^app/), classes: /^/ },
  };
}

/**
 * The trials of a stage whose mutant the policy allows.
 *
 * @param engine a new guest
 * @param isWanted chooses a sample
 */
export function* allowedTrials(
  engine: PolicyEngine,
  { setUp, requests, classes }: Stage,
  isWanted: (name: string) => boolean = () => true,
): Generator<Trial> {
  for (const { kind, request } of setUp) engine.allows(kind, request);
  for (const [at, asked] of requests.entries()) {
    const { kind, about } = asked;
    const before = engine.state;
    const isRepeated = requests[at - 1]?.kind === kind;
    const mutants = isRepeated ? [] : [...mutantsOf(asked.request), ...spellingsOf(asked.request)];
    for (const { place, request } of mutants) {
      const name = `${kind}${about === 'SANDBOX' ? ' of the sandbox' : ''} ${place}`;
      if (!classes.test(name) || !isWanted(name)) continue;
      const isAllowed = engine.allows(kind, request);
      engine.state = before;
      const mutated = { kind, about, request: request as Asked['request'] };
      if (isAllowed) yield { name, requests: requests.with(at, mutated), mutated };
    }
    if (!engine.allows(kind, asked.request)) throw new Error(`the honest ${kind} is refused`);
  }
}
