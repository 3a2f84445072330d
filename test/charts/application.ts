/** What the test knows about one public chart. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Kubernetes } from '@witan/suite';
import type { Client } from './client.ts';
import type { Image } from './images/index.ts';

const PATIENCE_MS = 240_000;

/** Kubernetes annotations. */
export type Annotations = Readonly<Record<string, string>>;

/** What a chart's values depend on. */
export interface Setup {
  /** A random value that is the same throughout one release. The scan searches for each one. */
  readonly secret: (name: string) => string;
  /** The charts of the release, by name. */
  readonly applications: ReadonlyMap<string, Application>;
  /** Whether pods can keep data in a claim. */
  readonly hasClaims: boolean;
}

/** An installed release. */
export interface Shop extends Setup {
  readonly cluster: Kubernetes;
  readonly client: Client;
  /** What `images/prepare.sh` has installed. */
  readonly cache: string;
  /** Adds a value that a chart has generated to those that the scan searches for. */
  readonly learn: (name: string, value: string) => void;
}

/** One chart. Its name is that of its directory. */
export interface Application {
  readonly needs?: readonly string[];
  readonly images: readonly Image[];
  readonly values: (setup: Setup) => object;
  /** Witan's annotations for traffic to and from the outside, by the name of the workload. */
  readonly exceptions?: Readonly<Record<string, Annotations>>;
  /** A Prometheus query that has one result for each of `pods` healthy pods. */
  readonly metric?: { readonly query: string; readonly pods: number };
  /** What `check` shows, for the test's output. */
  readonly claim: string;
  /** Can run more than once. */
  readonly check: (shop: Shop) => Promise<void>;
}

/** The exception for a client of the Kubernetes API. */
export const API_CLIENT = { 'witan.dev/egress': 'kubernetes.default.svc:443' } as const;

/** For probes that start a program, on a machine that runs a whole cluster on two cores. */
export const PATIENT = { periodSeconds: 15, timeoutSeconds: 15, failureThreshold: 20 } as const;

/** The pod annotations that Prometheus's chart looks for. */
export function scraped(port: number): Annotations {
  return { 'prometheus.io/scrape': 'true', 'prometheus.io/port': String(port) };
}

/** Repeats `attempt` until it succeeds. @throws its last error after four minutes */
export async function eventually<Value>(attempt: () => Promise<Value>): Promise<Value> {
  const endsMs = performance.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > endsMs) throw error;
    }
    await sleep(2_000);
  }
}
