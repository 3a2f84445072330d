/** The exit codes of all three programs, which `--help` describes. */
export const EXIT_OK = 0;
export const EXIT_GAVE_UP = 1;
export const EXIT_SETTINGS = 2;
export const EXIT_REFUSED = 3;
