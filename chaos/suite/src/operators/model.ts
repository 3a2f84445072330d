/** What the cluster has acknowledged, as named facts that can be compared with what it reports. */
import { createHash } from 'node:crypto';
import type { Client } from '@witan/client';

/** A Coordinator entry of a manifest. */
export interface Entry {
  readonly hostData: string;
  readonly minimumTcb: { readonly microcode: number };
}

/** The parts of a manifest that operators edit. */
export interface ManifestDocument {
  readonly coordinators: readonly Entry[];
  readonly workloads: Readonly<Record<string, unknown>>;
  readonly owners: readonly { readonly name: string; readonly roles: readonly string[] }[];
}

/** By names such as `workloads job-1` and `secret api-key`. The first word is the kind of fact. */
export type Facts = ReadonlyMap<string, string>;

/** Stands for any value other than the previous one, such as the next version of a secret. */
export const CHANGED = 'a new value';

/** What a command is meant to change. `undefined` removes a fact. */
export type Intent = Readonly<Record<string, string | undefined>>;

/** The name of the imported secret that the pod uses. */
export const SECRET = 'api-key';

/** The state that owners have decided on. */
export interface Decided {
  readonly facts: Facts;
  /** The text of the active manifest. */
  readonly manifest: string;
  /** The value of the imported secret. */
  readonly secret: string | undefined;
  /** The derived secret. Its value is unknown until the pod has received it. */
  readonly token: { value?: string };
}

const ROTATED = ['secret', 'sealing', 'mesh', 'root', 'seed'] as const;

/** The name of the fact whose value is the lowest firmware level accepted for a build. */
export function buildFact({ hostData }: Entry): string {
  return `coordinators ${hostData.slice(0, 12)}`;
}

/** A manifest's text as a document. */
export function documentOf(manifest: string): ManifestDocument {
  return JSON.parse(manifest) as ManifestDocument;
}

/** The facts that a manifest sets. */
export function factsOfManifest(manifest: string): Facts {
  const { coordinators, workloads, owners } = documentOf(manifest);
  // If a build has several entries, the lowest level counts.
  const entries = coordinators.toSorted((a, b) => b.minimumTcb.microcode - a.minimumTcb.microcode);
  return new Map([
    ...entries.map((entry) => [buildFact(entry), String(entry.minimumTcb.microcode)] as const),
    ...Object.keys(workloads).map((name) => [`workloads ${name}`, 'listed'] as const),
    ...owners.map(({ name, roles }) => [`owners ${name}`, roles.toSorted().join()] as const),
  ]);
}

/** What changes between two states. */
export function difference(from: Facts, to: Facts): Intent {
  const names = [...new Set([...from.keys(), ...to.keys()])];
  const changed = names.filter((name) => from.get(name) !== to.get(name));
  return Object.fromEntries(changed.map((name) => [name, to.get(name)]));
}

/** Describes each fact that is not as the intent, or else the previous state, requires. */
export function mismatches(before: Facts, intent: Intent, found: Facts): readonly string[] {
  const names = new Set([...before.keys(), ...Object.keys(intent), ...found.keys()]);
  return [...names].flatMap((name) => {
    const expected = name in intent ? intent[name] : before.get(name);
    const value = found.get(name);
    const isRight = expected === CHANGED ? value !== before.get(name) : value === expected;
    return isRight ? [] : [`${name} is ${value ?? 'absent'}, expected ${expected ?? 'absent'}`];
  });
}

/** Reads the state with a client of its own, so that no operator's floor rises. */
export async function observe(client: Client): Promise<Pick<Decided, 'facts' | 'manifest'>> {
  const deployment = await client.getDeployment();
  if (deployment.kind !== 'settled') return { facts: new Map(), manifest: '' };
  const manifest = Buffer.from(deployment.manifest.bytes).toString();
  const facts = new Map(factsOfManifest(manifest));
  for (const { name, version, deleted } of (await client.listSecrets()).secrets) {
    if (!deleted) facts.set(`secret ${name}`, `version ${version}`);
  }
  for (const { workload, state } of (await client.listVolumes()).volumes) {
    if (state === 'erased') facts.set(`volume ${workload}`, state);
  }
  const { records } = await client.getRotations();
  for (const target of ROTATED) {
    const own = records.filter((one) => one.approvedBy.length > 0 && one.step.includes(target));
    const digest = createHash('sha256').update(own.map(({ timeMs }) => timeMs).join());
    const value = `${own.length} steps ${digest.digest('hex').slice(0, 6)}`;
    if (own.length > 0) facts.set(`rotation ${target}`, value);
  }
  facts.set('slots', String((await client.getMembers()).slots.length));
  return { facts, manifest };
}
