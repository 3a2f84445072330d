/**
 * A simulated guest without a process of its own: for tests that need many verifiable guests fast.
 * Evidence passes through the same file tree and the same provider as in a launched guest.
 */
import { randomBytes } from 'node:crypto';
import { createTsmProvider } from '@witan/evidence';
import type { EvidenceProvider } from '@witan/evidence';
import { withEndorsements } from './hardware/endorsed.ts';
import { Chips } from './hardware/chips.ts';
import type { SnpCollateralPlan, TdxCollateralPlan } from './hardware/collateral.ts';
import type { TdMeasurements } from './hardware/guest-hardware.ts';
import { snpGuest } from './hardware/reports.ts';
import type { SnpOverrides } from './hardware/snp-overrides.ts';
import { tdxGuest } from './hardware/tdx-guest.ts';
import type { TdxOverrides } from './hardware/tdx-overrides.ts';
import { treeFileSystem } from './hardware/tree-file-system.ts';
import { TsmTree, type TsmFaults } from './hardware/tsm-tree.ts';
import type { Hierarchy } from './hierarchy/store.ts';
import type { TdxRoot } from './hierarchy/tdx-store.ts';

/** The SEV-SNP guest to imitate. */
export interface InProcessGuest {
  /** 48 bytes. */
  readonly measurement: Uint8Array;
  /** 32 bytes. */
  readonly hostData: Uint8Array;
  /** Default `chip-0`. */
  readonly chip?: string;
  readonly overrides?: SnpOverrides;
  readonly collateral?: SnpCollateralPlan;
  readonly faults?: TsmFaults;
}

/** The TDX guest to imitate. */
export interface InProcessTdxGuest extends TdMeasurements {
  /** 48 bytes. */
  readonly mrConfigId: Uint8Array;
  /** Default `chip-0`. */
  readonly chip?: string;
  readonly overrides?: TdxOverrides;
  readonly collateral?: TdxCollateralPlan;
  readonly faults?: TsmFaults;
  /** Behave like Linux before 6.16. Default false. */
  readonly withoutLocalMeasurements?: boolean;
}

/** As in the daemon, a chip's key is derived and certified once for all its guests. */
const CHIPS = new WeakMap<Hierarchy, Chips>();

/** Each call is one launch, with an own REPORT_ID. */
export function inProcessEvidenceProvider(
  hierarchy: Hierarchy,
  guest: InProcessGuest,
): EvidenceProvider {
  const { measurement, hostData, chip = 'chip-0', overrides = {}, faults = {} } = guest;
  const reportId = new Uint8Array(randomBytes(32));
  const identity = { measurement, hostData, reportId, chip };
  const host = { hierarchy, chips: CHIPS.get(hierarchy) ?? new Chips(hierarchy) };
  CHIPS.set(hierarchy, host.chips);
  const { makeReport, endorsements } = snpGuest(host, identity, overrides, guest.collateral);
  const tree = new TsmTree({ privlevelFloor: overrides.vmpl ?? 0, makeReport, faults });
  const provider = createTsmProvider({ fs: treeFileSystem(tree) });
  return withEndorsements(provider, async () => await Promise.resolve({ ...endorsements() }));
}

/** Each call is one launch. */
export function inProcessTdxProvider(
  root: TdxRoot,
  guest: InProcessTdxGuest,
): EvidenceProvider<'tdx'> {
  const { mrTd, rtmrs, mrConfigId, chip = 'chip-0', overrides = {}, faults = {} } = guest;
  const identity = { mrTd, rtmrs, mrConfigId, chip };
  const { quote, endorsements } = tdxGuest(root, identity, overrides, guest.collateral ?? {});
  const tree = new TsmTree({
    tee: 'tdx',
    privlevelFloor: 0,
    makeReport: quote,
    faults,
    ...(guest.withoutLocalMeasurements === true ? {} : { localConfigId: mrConfigId }),
  });
  const provider = createTsmProvider({ fs: treeFileSystem(tree), accept: ['tdx'] });
  return withEndorsements(provider, async () => await Promise.resolve({ ...endorsements() }));
}
