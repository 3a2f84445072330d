/** Simulated SEV-SNP and TDX hardware for development. It protects nothing (I11); see README.md. */
export { cachedEntry } from './bundle-cache.ts';
export * from './client.ts';
export { measureProgram, type MeasuredProgram } from './daemon/measure.ts';
export { serve, type Daemon, type ServeOptions } from './daemon/serve.ts';
export { TeeSimError, type TeeSimErrorCode } from './errors.ts';
export {
  simulatedEvidenceProvider,
  simulatedProgramProvider,
  simulatedTsmFileSystem,
} from './guest/provider.ts';
export type { SnpCollateralPlan, TdxCollateralPlan } from './hardware/collateral.ts';
export {
  configIdOf,
  guestHardware,
  tdMeasurements,
  type HardwarePlan,
} from './hardware/guest-hardware.ts';
export { providerOf } from './hardware/endorsed.ts';
export { SimulatedHost } from './hardware/host.ts';
export { simulatedAzureValues } from './hardware/vtpm.ts';
export { gpuVendorOf } from './hardware/gpus.ts';
export type { SnpOverrides } from './hardware/snp-overrides.ts';
export type { TdxOverrides } from './hardware/tdx-overrides.ts';
export { treeFileSystem } from './hardware/tree-file-system.ts';
export { TSM_ROOT, TsmTree } from './hardware/tsm-tree.ts';
export type { TsmErrno, TsmFaults, TsmResult, TsmTreeOptions } from './hardware/tsm-tree.ts';
export type { ReportMaker, SignedReport } from './hardware/reports.ts';
export { loadOrCreateHierarchy, type Hierarchy } from './hierarchy/store.ts';
export { loadOrCreateTdxRoot, type TdxRoot } from './hierarchy/tdx-store.ts';
export {
  inProcessEvidenceProvider,
  inProcessTdxProvider,
  type InProcessGuest,
  type InProcessTdxGuest,
} from './in-process.ts';
export {
  builtFrom,
  installedProgram,
  modulePath,
  programNamed,
  PROGRAMS,
  REPOSITORY_ROOT,
  type ProgramSpec,
} from './programs.ts';
export {
  bundledMeasurement,
  simulatedInstallFiles,
  type InstallFiles,
} from './pod/install-files.ts';
export { CONTROL_LIMITS } from './wire/control.ts';
export type { GuestExit, GuestSignal, GuestStatus } from './wire/control.ts';
export { INITDATA_VARIABLE, TSM_FD_VARIABLE } from './wire/guest-link.ts';
export * from './hardware/timing.ts';
export { proveWith } from '@witan/evidence';
