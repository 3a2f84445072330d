/** The initializer as a program. */
export { InitializerError, type InitializerErrorCode } from './errors.ts';
export { isDueAt, mustRenew } from './renewer/rule.ts';
export { run, type RunOptions } from './run.ts';
