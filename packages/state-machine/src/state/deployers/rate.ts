/** Limits how often an application's deployers add to the history and the audit log (I17). */
import { field, type UnixMillis } from '@witan/core';
import { DEPLOYED_APPLICATIONS_MAX, type Deployer, type LeafEvent } from '@witan/manifest';
import type { Section } from '../../encoding/sections.ts';
import { DEPLOYER_BURST, DEPLOYER_INTERVAL_MS } from '../../limits.ts';
import type { Effect } from '../command-type.ts';
import { refused, type Refused } from '../refusals.ts';
import type { StateView } from '../view.ts';
import { BY_DEPLOY_KEY } from '../tables/audit-log.ts';

/** A token bucket. */
interface Rate {
  readonly application: string;
  /** The time at which the bucket is full again. */
  readonly fullAtMs: number;
}

export const DEPLOYER_RATES: Section<readonly Rate[]> = {
  tag: 71,
  codec: field.list(
    DEPLOYED_APPLICATIONS_MAX,
    field.struct<Rate>({ application: field.text(63), fullAtMs: field.u64 }),
  ),
};
const ACTION_CHARS_MAX = 100;

/** Every accepted command of a deployer passes through here. That of owners stays as it is. */
export function metered<Result>(
  effect: Effect<Result>,
  deployer: Deployer | undefined,
  view: StateView,
  timeMs: UnixMillis,
): Effect<Result> | Refused {
  if (deployer === undefined) return effect;
  const { application, paused } = deployer;
  if (paused)
    return refused('DEPLOYERS_ON_HOLD', application, 'witan application resume', 'paused');
  const rates = view.sections.get(DEPLOYER_RATES) ?? [];
  const own = rates.find((one) => one.application === application);
  const fullAtMs = Math.max(own?.fullAtMs ?? 0, timeMs) + DEPLOYER_INTERVAL_MS;
  const waitMs = fullAtMs - timeMs - DEPLOYER_BURST * DEPLOYER_INTERVAL_MS;
  if (waitMs > 0) {
    const expected = `the next change in ${Math.ceil(waitMs / 1000)} seconds`;
    return refused('DEPLOYER_LIMIT_REACHED', application, expected, 'too many changes');
  }
  const marked = (event: LeafEvent): LeafEvent =>
    event.kind === 'approval'
      ? { ...event, action: `${BY_DEPLOY_KEY}${event.action}`.slice(0, ACTION_CHARS_MAX) }
      : event;
  return {
    ...effect,
    apply(state) {
      effect.apply?.(state);
      const others = rates.filter((one) => one !== own);
      state.sections.set(DEPLOYER_RATES, [...others, { application, fullAtMs }]);
    },
    audit: () => ({ timeMs, events: effect.audit?.().events.map(marked) ?? [] }),
  };
}
