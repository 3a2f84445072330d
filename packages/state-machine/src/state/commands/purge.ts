/** The `purge` command: owners delete values, volumes and transit keys that no workload uses. */
import { field } from '@witan/core';
import { itemText, PURGE_CHANGE, volumeNameOfText, volumeNameText } from '@witan/manifest';
import type { LeafEvent, PurgeAction, UnusedItem } from '@witan/manifest';
import { PRUNING_SINCE } from '../../limits.ts';
import { approvedBy } from '../log-leaves.ts';
import { refused, type Refused } from '../refusals.ts';
import { secretsInUse } from '../tables/deleted-secrets.ts';
import { forgetVolumes, isListed } from '../tables/erased-volumes.ts';
import { isErased } from '../tables/volume-record.ts';
import type { StateView } from '../view.ts';
import { approvedCommand } from './approved-command.ts';
import type { ApprovedCommand, ApprovedCommandType } from './approved-command.ts';
import { changedVolume } from './change-volume.ts';
import { deleteTransitKeys, TRANSIT_SALTS, unusedTransitKeys } from './transit-keys.ts';
import { putVolume } from './use-volume.ts';

export type PurgeCommand = ApprovedCommand<'purge', PurgeAction>;

export interface Purged {
  readonly kind: 'purged';
  /** Number of owners who approved. */
  readonly count: number;
}

/** An item is in use, does not exist, or was changed after the owners signed. */
export type PurgeCode = 'PURGE_ITEM_STALE';

/** Everything that owners can purge. */
export function unusedItems(view: StateView): readonly UnusedItem[] {
  const used = secretsInUse(view.manifest, view.revisions);
  const items: UnusedItem[] = [];
  for (const { name, version, value } of view.secrets.table.records()) {
    if (value !== undefined && !used.has(name)) items.push({ kind: 'secret', name, version });
  }
  for (const record of view.volumes.records()) {
    const { name, changes } = record;
    if (!isErased(record) && !isListed(view, name))
      items.push({ kind: 'volume', name: volumeNameText(name), version: changes });
  }
  for (const name of unusedTransitKeys(view)) items.push({ kind: 'transit-key', name, version: 0 });
  return items;
}

export const PURGE: ApprovedCommandType<PurgeCommand, Purged, PurgeAction> = approvedCommand({
  kind: 'purge',
  change: PURGE_CHANGE,
  tag: 16,
  section: TRANSIT_SALTS,
  since: () => PRUNING_SINCE,
  result: { tag: 9, codec: field.variant<Purged>('purged', { count: field.u64 }) },
  precheck: ({ items }, { view }) => refuseItems(view, items),

  outcome(_action, view, { requestKey }) {
    const result = view.resultOf(requestKey);
    return result?.kind === 'purged' ? { count: result.count } : undefined;
  },

  effect(command, { view, crypto }) {
    const { items, approvals, timeMs } = command;
    const of = (kind: UnusedItem['kind']): UnusedItem[] => items.filter((one) => one.kind === kind);
    const [secrets, keys] = [of('secret'), of('transit-key')];
    const volumes = of('volume')
      .flatMap(({ name }) => volumeNameOfText(name) ?? [])
      .map((name) => changedVolume(view, { ...name, action: 'erase' }));
    const events: LeafEvent[] = [
      ...approvedBy(approvals, PURGE_CHANGE.summary(command, crypto)),
      ...volumes.map(({ event }) => event),
    ];
    if (secrets.length > 0) events.push({ kind: 'secret', action: 'delete', secrets });
    // Released clients cannot read a new kind of entry.
    if (keys.length > 0)
      events.push({ kind: 'secret', action: 'delete-transit-key', secrets: keys });
    const purged = new Set(items.map(itemText));
    return {
      result: { kind: 'purged', count: approvals.length },
      apply(state) {
        for (const { name, version } of secrets)
          state.secrets.put({ name, version, value: undefined, timeMs });
        // A name that comes back takes a blank disk, whether or not its record is dropped.
        for (const { record } of volumes) putVolume(state, { ...record, state: 'reset' }, timeMs);
        if (volumes.length > 0) forgetVolumes(state, view, 0);
        deleteTransitKeys(state, new Set(keys.map(({ name }) => name)));
        const { proposals } = state;
        proposals.drop('purge', (one) => one.items.some((item) => purged.has(itemText(item))));
        proposals.drop('volume', ({ change }) => purged.has(`volume/${volumeNameText(change)}`));
        proposals.drop('secrets', ({ change }) =>
          change.secrets.some(({ name }) => purged.has(`secret/${name}`)),
        );
      },
      audit: () => ({ timeMs, events }),
    };
  },
});

function refuseItems(view: StateView, items: readonly UnusedItem[]): Refused | undefined {
  if (items.length === 0) return refused('PURGE_ITEM_STALE', 'items', 'an unused item', 'none');
  const unused = new Map(unusedItems(view).map((item) => [itemText(item), item.version]));
  for (const item of items) {
    const path = itemText(item);
    if (unused.get(path) !== item.version)
      return refused('PURGE_ITEM_STALE', path, 'an unused item', 'a used, changed or missing one');
    unused.delete(path);
  }
  return undefined;
}
