/** One guest's simulated hardware, for either TEE: its file tree, endorsements and measurements. */
import { createHash, randomBytes } from 'node:crypto';
import { concatBytes, utf8 } from '@witan/core';
import { isAzureKind, type EvidenceKind, type SnpProduct } from '@witan/attestation';
import type { NamedEndorsements } from './endorsed.ts';
import type { SnpCollateralPlan, TdxCollateralPlan } from './collateral.ts';
import { simulatedGpus, type SimulatedGpus } from './gpus.ts';
import type { SimulatedHost } from './host.ts';
import type { KeyRequests } from './key-requests.ts';
import { snpGuest, type ReportMaker } from './reports.ts';
import type { SnpOverrides } from './snp-overrides.ts';
import { tdxGuest } from './tdx-guest.ts';
import type { TdxOverrides } from './tdx-overrides.ts';
import { TsmTree, type TsmFaults } from './tsm-tree.ts';
import { PARAVISOR, simulatedVtpm, type Vtpm } from './vtpm.ts';

/** A guest's hardware and its deviations from a healthy platform. */
export type HardwarePlan =
  | {
      /** Default `snp`. */
      readonly tee?: 'snp' | 'az-snp';
      /** Default: the product line that the daemon's directory was made for. */
      readonly product?: SnpProduct;
      readonly overrides?: SnpOverrides;
      readonly collateral?: SnpCollateralPlan;
    }
  | {
      readonly tee: 'tdx' | 'az-tdx';
      readonly overrides?: TdxOverrides;
      readonly collateral?: TdxCollateralPlan;
      /**
       * Simulate Linux before 6.16, where a guest cannot read its measurements without the host.
       */
      readonly withoutLocalMeasurements?: boolean;
    };

/** The measured inputs of a launch. */
export interface LaunchInputs {
  /** Digest of the program, 48 bytes. */
  readonly program: Uint8Array;
  readonly vcpus: number;
  /** SHA-256 of the initdata. */
  readonly configDigest: Uint8Array;
  /** Name of the processor. */
  readonly chip: string;
}

/** The hardware of a launched guest. */
export interface GuestHardware {
  readonly tee: EvidenceKind;
  /** Only guests on Azure have one, and their tree has no provider. */
  readonly vtpm?: Vtpm;
  readonly tree: TsmTree;
  /** Only SEV-SNP guests without a paravisor can derive keys. */
  readonly keys?: KeyRequests;
  readonly endorsements: () => NamedEndorsements;
  /** Only SEV-SNP guests have any. */
  readonly gpus: SimulatedGpus;
  /** Launch digest of SEV-SNP, or MRTD. */
  readonly measurement: Uint8Array;
  /** RTMR 0 to 3; empty for SEV-SNP. */
  readonly rtmrs: readonly Uint8Array[];
  /** HOST_DATA or MRCONFIGID. */
  readonly configId: Uint8Array;
}

/** Registers of a TDX guest at launch, 48 bytes each. */
export interface TdMeasurements {
  readonly mrTd: Uint8Array;
  readonly rtmrs: readonly Uint8Array[];
}

const REGISTER_BYTES = 48;

/**
 * Computes TDX measurements. As on real machines, MRTD covers only the firmware and is the same for
 * all programs. RTMR 0 covers the VM configuration, RTMR 1 the kernel (here Node.js) and RTMR 2 the
 * program. RTMR 3 is not extended.
 */
export function tdMeasurements(program: Uint8Array, vcpus: number): TdMeasurements {
  return {
    mrTd: sha384(utf8('witan-tee-sim firmware v1')),
    rtmrs: [
      extended(utf8(`processors ${vcpus}`)),
      extended(utf8(`node ${process.version}`)),
      extended(program),
      new Uint8Array(REGISTER_BYTES),
    ],
  };
}

/** MRCONFIGID for an initdata digest: the digest, right-padded with zeros. */
export function configIdOf(digest: Uint8Array): Uint8Array {
  const id = new Uint8Array(REGISTER_BYTES);
  id.set(digest);
  return id;
}

/** Makes the hardware of one guest. Each call is one launch. */
export function guestHardware(
  host: SimulatedHost,
  { program, vcpus, configDigest, chip }: LaunchInputs,
  plan: HardwarePlan,
  faults: TsmFaults,
): GuestHardware {
  if (isAzureKind(plan.tee)) return azureHardware(host, { program, configDigest, chip }, plan);
  if (isTdxPlan(plan)) {
    const { mrTd, rtmrs } = tdMeasurements(program, vcpus);
    return tdxHardware(
      host,
      { mrTd, rtmrs, mrConfigId: configIdOf(configDigest), chip },
      plan,
      faults,
    );
  }
  const { overrides = {}, collateral, product } = plan;
  const identity = {
    measurement: program,
    hostData: configDigest,
    reportId: new Uint8Array(randomBytes(32)),
    chip,
  };
  const { makeReport, endorsements, keys } = snpGuest(
    host.snp(product),
    identity,
    overrides,
    collateral,
  );
  return {
    tee: 'snp',
    keys,
    tree: new TsmTree({ privlevelFloor: overrides.vmpl ?? 0, makeReport, faults }),
    endorsements: () => ({ ...endorsements() }),
    gpus: simulatedGpus(host.snp(product).hierarchy),
    measurement: overrides.measurement ?? program,
    rtmrs: [],
    configId: overrides.hostData ?? configDigest,
  };
}

/** Whether the guest runs on TDX, with or without a paravisor. */
export function isTdxPlan<Plan extends HardwarePlan>(
  plan: Plan,
): plan is Extract<Plan, { readonly tee: 'tdx' | 'az-tdx' }> {
  return plan.tee === 'tdx' || plan.tee === 'az-tdx';
}

/** The processor measures only the paravisor, to which the plan's overrides apply. */
function azureHardware(
  host: SimulatedHost,
  inputs: Omit<LaunchInputs, 'vcpus'>,
  plan: HardwarePlan,
): GuestHardware {
  const { chip, configDigest } = inputs;
  const { measurement, idKeyDigest } = PARAVISOR;
  const below = (
    tee: 'snp' | 'tdx',
    makeReport: ReportMaker,
    endorsements: () => NamedEndorsements,
  ): GuestHardware => ({
    tee: `az-${tee}`,
    vtpm: simulatedVtpm(tee, inputs, (reportData) => makeReport(reportData, 0)),
    tree: new TsmTree({ privlevelFloor: 0, makeReport, faults: { noProvider: true } }),
    endorsements,
    gpus: () => new Uint8Array(),
    measurement,
    rtmrs: [],
    configId: configDigest,
  });
  if (isTdxPlan(plan)) {
    const zero = new Uint8Array(REGISTER_BYTES);
    const identity = { mrTd: measurement, rtmrs: [zero, zero, zero, zero], mrConfigId: zero, chip };
    const guest = tdxGuest(host.tdx, identity, plan.overrides ?? {}, plan.collateral ?? {});
    return below('tdx', guest.quote, () => ({ ...guest.endorsements() }));
  }
  const identity = { measurement, hostData: new Uint8Array(32), reportId: randomBytes(32), chip };
  const machine = host.snp(plan.product);
  const guest = snpGuest(machine, identity, { idKeyDigest, ...plan.overrides }, plan.collateral);
  const intermediate = machine.hierarchy.intermediateCertificate;
  return below('snp', guest.makeReport, () => ({ ...guest.endorsements(), intermediate }));
}

function tdxHardware(
  host: Pick<SimulatedHost, 'tdx'>,
  identity: Parameters<typeof tdxGuest>[1],
  plan: HardwarePlan & { readonly tee: 'tdx' | 'az-tdx' },
  faults: TsmFaults,
): GuestHardware {
  const { overrides = {}, collateral = {}, withoutLocalMeasurements = false } = plan;
  const guest = tdxGuest(host.tdx, identity, overrides, collateral);
  const forged = [overrides.rtmr0, overrides.rtmr1, overrides.rtmr2, overrides.rtmr3];
  return {
    tee: 'tdx',
    tree: new TsmTree({
      tee: 'tdx',
      privlevelFloor: 0,
      makeReport: guest.quote,
      faults,
      ...(withoutLocalMeasurements ? {} : { localConfigId: identity.mrConfigId }),
    }),
    endorsements: () => ({ ...guest.endorsements() }),
    gpus: () => new Uint8Array(),
    measurement: overrides.mrTd ?? identity.mrTd,
    rtmrs: identity.rtmrs.map((rtmr, index) => forged[index] ?? rtmr),
    configId: overrides.mrConfigId ?? identity.mrConfigId,
  };
}

function sha384(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(createHash('sha384').update(bytes).digest());
}

/** One extension of a register that was zero: RTMR = SHA-384(RTMR, digest). */
function extended(event: Uint8Array): Uint8Array {
  return sha384(concatBytes(new Uint8Array(REGISTER_BYTES), sha384(event)));
}
