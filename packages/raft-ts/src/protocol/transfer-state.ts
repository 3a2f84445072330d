/** Aborts a leadership transfer. Separate from transfer.ts so that role changes can import it. */
import type { Core } from '../core.ts';
import { NO_NODE } from '../types.ts';

/** Lets the leader accept proposals again. */
export function abortTransfer(core: Core): void {
  if (core.leadTransferee === NO_NODE) return;
  core.emit({ kind: 'transfer-aborted', to: core.leadTransferee });
  core.leadTransferee = NO_NODE;
}
