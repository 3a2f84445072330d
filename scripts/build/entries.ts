/**
 * What the bundle is made of: every program, by its path in `dist` without `.js`, and the module
 * that it begins with. Adding a program here is all that it takes; programs.ts lists what each one
 * loads.
 */

/** The programs that run in a TEE on real hardware. */
export const TEE_ENTRIES = {
  'bin/witan-coordinator': 'packages/coordinator/src/main.ts',
  'bin/witan-initializer': 'packages/initializer/src/main.ts',
} as const;

/** Programs that simulated hardware launches and measures (I11: never part of the ones above). */
const SIMULATED = {
  'simulated/coordinator': 'packages/tee-sim/src/guests/coordinator.ts',
  'simulated/initializer': 'packages/tee-sim/src/guests/initializer.ts',
  'simulated/collect': 'packages/devcluster/src/guests/collect.ts',
  'simulated/load': 'packages/devcluster/src/guests/load.ts',
} as const;

/** What the command line starts as processes, beside guests. */
const HELPERS = {
  'simulated/power': 'packages/tee-sim/src/guest/power.ts',
  'simulated/hardware': 'packages/tee-sim/src/main.ts',
  'simulated/mesh-workload': 'packages/devcluster/src/quickstart/mesh-workload.ts',
} as const;

/** The SDK, in the repository. */
export const SDK_ENTRY = 'packages/client/src/sdk.ts';

/** Every entry of the bundle. */
export const ENTRIES: Readonly<Record<string, string>> = {
  'bin/witan': 'packages/devcluster/src/main.ts',
  ...TEE_ENTRIES,
  ...SIMULATED,
  ...HELPERS,
  'sdk/index': SDK_ENTRY,
};

/** Programs by the names that `programs.json` gives them, with their entry in `dist`. */
export const PROGRAM_ENTRIES: Readonly<Record<string, string>> = {
  coordinator: 'bin/witan-coordinator.js',
  initializer: 'bin/witan-initializer.js',
  witan: 'bin/witan.js',
  'simulated-coordinator': 'simulated/coordinator.js',
  'simulated-initializer': 'simulated/initializer.js',
  'simulated-collect': 'simulated/collect.js',
  'simulated-load': 'simulated/load.js',
};

/** Preloaded into every simulated guest, hence part of each one's files. */
export const GUEST_PRELOAD = 'simulated/power.js';
