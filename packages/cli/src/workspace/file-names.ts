/** Default names of the files that an installation writes. */

/** The Coordinators' reference values. */
export const REFERENCE_VALUES = 'witan-reference-values.json';

/** Keys of simulated hardware. */
export const SIMULATED_KEYS = 'witan-simulated-tee.json';

/** Output directory of `witan deploy`, where `witan upgrade` finds its key and initdata. */
export const DEPLOY_DIRECTORY = 'witan-deployment';
