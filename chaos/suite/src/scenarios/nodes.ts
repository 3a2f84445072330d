/** What happens to the nodes of a Kubernetes cluster, and to the pods on them. */
import type { ScenarioContext, Fault, Scenario } from '../scenario.ts';

export const evictions: Scenario = {
  name: 'evictions',
  purpose: 'Kubernetes is asked to evict the leader’s pod, and then another one.',
  needs: ['drain'],
  isShort: false,
  play: async (context) => {
    const leader = await context.leader();
    for (const slot of [leader, ...context.others(leader).slice(0, 1)]) {
      const inject = (): Promise<void> => context.fixture.evict(slot);
      await context.during({ name: 'eviction', slots: [slot], inject, heal: nothing }, 0);
    }
  },
};

export const drains: Scenario = {
  name: 'drains',
  purpose: 'The leader’s node is drained for maintenance, and comes back.',
  needs: ['drain'],
  isShort: false,
  play: async (context) => {
    const slot = await context.leader();
    await context.during(
      ofNode(context, slot, 'drain', 'uncordon'),
      context.random.between(0, 5_000),
    );
  },
};

export const nodes: Scenario = {
  name: 'nodes',
  purpose: 'The leader’s node is switched off without warning, and on again.',
  needs: ['node'],
  isShort: false,
  play: async (context) => {
    const slot = await context.leader();
    const lastsMs = context.random.between(10_000, 30_000);
    await context.during(ofNode(context, slot, 'stopNode', 'startNode'), lastsMs);
  },
};

function ofNode(
  { fixture }: ScenarioContext,
  slot: string,
  inject: 'drain' | 'stopNode',
  heal: 'uncordon' | 'startNode',
): Fault {
  return {
    name: inject === 'drain' ? 'drain' : 'node off',
    slots: [slot],
    inject: () => fixture[inject](slot),
    heal: () => fixture[heal](slot),
  };
}

/** The StatefulSet makes another pod by itself. */
async function nothing(): Promise<void> {
  await Promise.resolve();
}
