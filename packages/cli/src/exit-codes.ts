/** Exit codes of the CLI. */

/** Success. */
export const EXIT_OK = 0;
/** No Coordinator could be reached, or an unexpected error occurred. */
export const EXIT_FAILED = 1;
/** Invalid options or files. */
export const EXIT_USAGE = 2;
/** Refused: attestation, verification or an approval failed. */
export const EXIT_REFUSED = 3;
/** The update does not build on the newest transition. */
export const EXIT_CONFLICT = 4;
/** The slot cannot safely stop now. */
export const EXIT_UNSAFE = 5;
/** Shares were accepted, but the cluster is still sealed; or an upgrade waits for somebody. */
export const EXIT_WAITING = 6;
/** The change took effect, but the floor keeper has not confirmed it. */
export const EXIT_NOT_KEPT = 7;
