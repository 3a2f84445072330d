/** The directories and tools that all scenarios share. */
import { join } from 'node:path';
import type { Registry } from '@bufbuild/protobuf';
import type { Release } from './release.ts';

export const REPOSITORY: string = join(import.meta.dirname, '../..');
/** The address of the node, its API server, DNS server and registry, as pods see them. */
export const NODE_ADDRESS = '172.30.0.1';

/** The directories of one run. */
export interface Workspace {
  /** What `prepare.sh` has installed. */
  readonly cache: string;
  /** For this run alone; removed afterwards unless `--keep` is given. */
  readonly directory: string;
}

/** One run of the tests on Kata. */
export interface Rig extends Workspace {
  readonly release: Release;
  readonly protocols: Registry;
  /** The directory with the public charts. */
  readonly charts: string;
  /** The names of those that the scenario `charts` installs. */
  readonly applications: readonly string[];
  /** Where recorded requests go; undefined without `--record`. */
  readonly record: string | undefined;
}

/** A scenario returns the reason if it has to be skipped, and throws if it fails. */
export type Scenario<Given = Rig> = (rig: Given) => Promise<string | void>;

/** Wraps a function so that it runs at most once. */
export function atMostOnce<Value>(make: (rig: Rig) => Value): (rig: Rig) => Value {
  let made: { readonly value: Value } | undefined;
  return (rig) => (made ??= { value: make(rig) }).value;
}

/** Runs a step of a scenario, and prints its name and duration. */
export async function step<Value>(name: string, body: () => Promise<Value>): Promise<Value> {
  const startedMs = performance.now();
  const value = await body();
  process.stdout.write(`  ${name} (${((performance.now() - startedMs) / 1000).toFixed(0)} s)\n`);
  return value;
}
