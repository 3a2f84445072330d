/** Selects one run of a container from a log that has all of them. */
import type { ContainerStatus } from '../kubernetes/objects.ts';
import type { ContainerEvent } from './stream.ts';

type Run = ContainerEvent[];

/** Keeps the last two runs of each container. */
export class Runs {
  readonly #byContainer = new Map<string, [previous: Run, last: Run]>();

  add(event: ContainerEvent): void {
    const key = JSON.stringify([event.workload, event.pod, event.container]);
    const [previous, last]: [Run, Run] = this.#byContainer.get(key) ?? [[], []];
    if (event.kind !== 'start') last.push(event);
    this.#byContainer.set(key, event.kind === 'start' ? [last, [event]] : [previous, last]);
  }

  /** As for kubectl, that is the last run while a container waits for its restart. */
  previous(
    statusOf: (container: string) => ContainerStatus | undefined,
  ): readonly ContainerEvent[] {
    return [...this.#byContainer.values()].flatMap(([previous, last]) =>
      statusOf(last[0]?.container ?? '')?.state?.waiting === undefined ? previous : last,
    );
  }
}
