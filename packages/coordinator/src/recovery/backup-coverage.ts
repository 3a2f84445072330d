/**
 * Tracks whether a stored backup has the current secrets and keys. Reports are not authenticated,
 * so they stay in this process and decide nothing but its gauges.
 */
import { createHash } from 'node:crypto';
import { bytesEqual } from '@witan/core';
import type { StateView } from '@witan/state-machine';
import type { GaugeValues } from '@witan/telemetry';

interface Inventory {
  /** A digest of names, versions and IDs, never of values. */
  readonly receipt: Uint8Array;
  readonly hasSecrets: boolean;
}

/** A caller's claim to have stored a backup. */
interface Confirmation {
  readonly receipt: Uint8Array;
  readonly timeMs: number;
  readonly host: string;
}

export class BackupCoverage {
  #cached: (Inventory & { readonly position: string }) | undefined;
  #confirmed: Confirmation | undefined;

  get confirmedBy(): string {
    return this.#confirmed?.host ?? '';
  }

  receiptOf(view: StateView): Uint8Array {
    return this.#inventory(view).receipt;
  }

  /** Ignores the receipt of a backup that is already outdated. */
  confirm(view: StateView, given: Confirmation): void {
    const receipt = this.receiptOf(view);
    if (bytesEqual(receipt, given.receipt)) this.#confirmed = { ...given, receipt };
  }

  gauges(view: StateView): GaugeValues {
    const { receipt, hasSecrets } = this.#inventory(view);
    const last = this.#confirmed;
    const isCovered = last !== undefined && bytesEqual(last.receipt, receipt);
    return {
      backup_needed: Number(hasSecrets && !isCovered),
      backup_timestamp_seconds: Math.floor((last?.timeMs ?? 0) / 1000),
    };
  }

  #inventory(view: StateView): Inventory {
    const position = `${view.clusterId} ${view.epoch} ${view.appliedIndex}`;
    if (this.#cached?.position !== position) this.#cached = { ...inventoryOf(view), position };
    return this.#cached;
  }
}

function inventoryOf(view: StateView): Inventory {
  const { clusterId, epoch, rotations, shares, manifest } = view;
  const stored = [
    ...view.secrets.records().flatMap((one) => (one.value ? `${one.name} ${one.version}` : [])),
    ...[...view.volumes.records()].flatMap(({ current }) => current?.id ?? []),
  ].toSorted();
  // Any backup since the last rotation has the seed from which these derive.
  const hasDerived = [...(manifest?.workloads.values() ?? [])].some(
    ({ secrets, transitKeys }) => secrets.length + transitKeys.length > 0,
  );
  const facts = [clusterId, epoch, rotations.count, shares.header?.resharing, stored];
  return {
    receipt: createHash('sha256').update(JSON.stringify(facts)).digest(),
    hasSecrets: hasDerived || stored.length > 0,
  };
}
