/** What the conditions of all protections have in common. */
import { posix } from 'node:path';
import type { Fields } from '../fields.ts';
import { isOwnContainer } from '../inject/index.ts';
import { SANDBOX } from '../policy/document.ts';
import type { ContainerPolicy, MountPolicy, PodPolicy } from '../policy/document.ts';

/** The parts of a workload's initdata. Only `pod` is known to be well formed. */
export interface Guest {
  /** Other entries of the initdata, such as `cdh.toml`. */
  readonly texts?: ReadonlyMap<string, string>;
  readonly pod: PodPolicy;
  /** The initializer's settings. */
  readonly settings: Fields;
  /** The pod specification, which nothing enforces. */
  readonly spec: Fields;
}

/** Each problem is a phrase such as `container app has NET_ADMIN`. */
export type Problems = readonly string[];

/** The options of a bind mount, as a policy lists them. */
export const READ_ONLY = 'rbind ro rprivate';
export const READ_WRITE = 'rbind rprivate rw';

/** The problem, unless the condition holds. */
export function unless(holds: boolean, problem: string): Problems {
  return holds ? [] : [problem];
}

/** The problems of one container, each with its name. */
export function ofContainer(name: string, problems: Problems): Problems {
  return problems.map((problem) => `container ${name} ${problem}`);
}

/** The problems of every container that is neither Witan's nor the sandbox. */
export function ofApplications(
  pod: PodPolicy,
  check: (container: ContainerPolicy, name: string) => Problems,
): Problems {
  return applicationsOf(pod).flatMap(([name, one]) => ofContainer(name, check(one, name)));
}

/** The containers that are neither Witan's nor the sandbox, by name. */
export function applicationsOf(pod: PodPolicy): readonly (readonly [string, ContainerPolicy])[] {
  return Object.entries(pod.containers).filter(
    ([name]) => name !== SANDBOX && !isOwnContainer({ name }),
  );
}

/** A container's mounts by the path that the guest resolves. A path can occur twice. */
export function resolvedMounts({
  mounts,
}: ContainerPolicy): readonly (readonly [string, MountPolicy])[] {
  return Object.entries(mounts).map(([path, mount]) => [posix.resolve('/', path), mount]);
}

/** Whether the host has to make this mount, with exactly these options. */
export function isRequired(mount: MountPolicy | undefined, options: string): boolean {
  return mount !== undefined && mount.optional !== true && mount.options.join() === options;
}

/** Whether the host has to mount this volume in the guest's memory, with exactly these options. */
export function isVolume(mount: MountPolicy | undefined, name: string, options: string): boolean {
  return mount?.memory === name && isRequired(mount, options);
}

/** Whether the host can choose options without `ro`. */
export function isWritable({ options }: MountPolicy): boolean {
  return options.some((list) => !list.split(' ').includes('ro'));
}
