/**
 * Where a scenario takes place: a cluster with the example deployment, and everything that a host
 * can do to it. The same scenarios play on processes of this machine and on pods.
 */
import type { ReplicaStatus } from '@witan/client';
import type { CommandResult } from '@witan/devcluster';
import { SuiteError } from '../errors.ts';

/** What a host can do. A stage lacks some, and says why. */
export const ABILITIES = [
  /** `kill`, `terminate` and `start`. */
  'processes',
  /** `pause` and `resume`. */
  'pause',
  /** `setLinks` with links that let nothing pass. */
  'cut',
  /** `setLinks` with links that lose some of it. */
  'disturb',
  /** `setLinks` with links that delay it. */
  'delay',
  /** `setLinks` with the end `vendor`. */
  'vendor',
  /** `setDisk`. */
  'disk',
  /** `copyDisk`, `putDisk` and `wipeDisk`. */
  'host-disk',
  /** `losePower`. */
  'power',
  /** `setClock`. */
  'clock',
  /** `setCpu`. */
  'cpu',
  /** `evict`, and `drain` and `uncordon` of the node of a slot. */
  'drain',
  /** `stopNode` and `startNode` of the node of a slot. */
  'node',
] as const;

/** What a host can do. */
export type Ability = (typeof ABILITIES)[number];

/** Ends of the network that are no slots: everything that has none of its own, and the vendors. */
export const CLIENTS = 'clients';
export const VENDOR = 'vendor';

/**
 * One direction between two ends. Ends are slots, `VENDOR` for the services that endorse their
 * hardware, and `CLIENTS` for everything else.
 */
export interface Link {
  readonly from: string;
  readonly to: string;
  /** Part of the packets that vanish, 0 to 1. With 1 nothing passes and nobody is told. */
  readonly loss?: number;
  /** Added to the way, in milliseconds. */
  readonly delayMs?: number;
}

/** What the disk of a slot does from now on. */
export type DiskFault =
  /** As it should. */
  | { readonly kind: 'none' }
  /** ENOSPC for everything that needs room. */
  | { readonly kind: 'full' }
  /** EROFS for every write. */
  | { readonly kind: 'read-only' }
  /** EIO for every sync. */
  | { readonly kind: 'failing' }
  /** Each sync takes so long. */
  | { readonly kind: 'slow'; readonly syncMs: number };

/** A cluster and its host. */
export interface Stage {
  readonly kind: 'processes' | 'kubernetes';
  /** Reasons for abilities that are not to be had here. */
  readonly lacking: ReadonlyMap<Ability, string>;
  readonly slots: readonly string[];

  /** What the owner set, and the key that signs for it. */
  readonly manifestFile: string;
  readonly ownerKeyFile: string;
  /**
   * Runs a `witan` command that asks a cluster, as the owner of this one would. The options that
   * name the cluster are added, or only the replicas of `slots`; so is `--json`.
   */
  witan(argv: readonly string[], slots?: readonly string[]): Promise<CommandResult>;

  /** The replicas that answer, each attested. */
  statuses(): Promise<readonly ReplicaStatus[]>;

  /** SIGKILL, or a pod deleted by force. Resolves when the process is gone. */
  kill(slot: string): Promise<void>;
  /** SIGTERM, or a pod deleted in peace. Resolves when the process is gone. */
  terminate(slot: string): Promise<void>;
  /** Another process on the slot's disk. On Kubernetes the StatefulSet does it. */
  start(slot: string): Promise<void>;
  /** Whether the slot's newest process runs; replicas end by themselves when their disk fails. */
  isRunning(slot: string): Promise<boolean>;
  pause(slot: string): Promise<void>;
  resume(slot: string): Promise<void>;
  /** What the network does from now on; links that are not named work. Empty heals all. */
  setLinks(links: readonly Link[]): Promise<void>;
  setDisk(slot: string, fault: DiskFault): Promise<void>;
  /** Copies the disk as it is, whether or not its process runs. Gives a name for the copy. */
  copyDisk(slot: string): Promise<string>;
  /** Puts a copy in the place of the disk of a slot whose process is gone. */
  putDisk(slot: string, copy: string): Promise<void>;
  wipeDisk(slot: string): Promise<void>;
  /** Kills all of them at once; what no sync had confirmed is gone from their disks. */
  losePower(slots: readonly string[]): Promise<void>;
  /** Moves the wall clock of a slot's process, by so much from the right time. */
  setClock(slot: string, offsetMs: number): Promise<void>;
  /** Part of the time in which the slot's process may run, above 0 to 1. */
  setCpu(slot: string, share: number): Promise<void>;
  /** Asks the host to move the slot's process, as it does by itself. Resolves when it is gone. */
  evict(slot: string): Promise<void>;
  drain(slot: string): Promise<void>;
  uncordon(slot: string): Promise<void>;
  stopNode(slot: string): Promise<void>;
  startNode(slot: string): Promise<void>;

  /** Log files of all replicas, by slot, as far as they can be had. */
  logs(): Promise<ReadonlyMap<string, string>>;
  /** Ends everything that was started here. */
  close(): Promise<void>;
}

/** Of two replicas that believe to lead, the one of the later term is right. */
export function leaderOf(all: readonly ReplicaStatus[]): ReplicaStatus | undefined {
  return all.filter(({ role }) => role === 'leader').toSorted((a, b) => b.term - a.term)[0];
}

/** @throws SuiteError SUITE_ABILITY_LACKING with the reason of the stage */
export function refuse({ lacking }: Pick<Stage, 'lacking'>, ability: Ability): Promise<never> {
  const fields = { expected: ability, found: lacking.get(ability) ?? '' };
  return Promise.reject(new SuiteError('SUITE_ABILITY_LACKING', { fields }));
}
