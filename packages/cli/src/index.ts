/** The witan command line, as a library for those who add commands to it. */
export type { CommandContext } from './context.ts';
export { CliError, type CliErrorCode } from './errors.ts';
export { describeStatuses } from './commands/status/status.ts';
export { table, type Output, type Printer } from './output/printer.ts';
export { Forward, type PodName } from './kubectl/forward.ts';
export { runProcess } from './process.ts';
export { run, type RunOptions } from './run.ts';
export type { SimulatedTee, SimulatedTeeFiles } from './simulated-tee.ts';
export { forget, remember } from './contexts/remember.ts';
export { keptShares } from './shares/share-files.ts';
