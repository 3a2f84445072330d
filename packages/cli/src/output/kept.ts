/** Tells an owner when the host can still undo her change (I13). */
import { ClientError, type Client, type KeptState } from '@witan/client';
import { describeError } from '@witan/core';
import { CliError } from '../errors.ts';
import type { Printer } from './printer.ts';

/** Longest wait for the floor keeper, in milliseconds: two of a replica's longest retry pauses. */
const KEEPER_TIMEOUT_MS = 10_000;

const FIRST_MANIFEST =
  'Warning: the floor keeper has no checkpoint of this cluster yet, so the cluster cannot ' +
  'recover without owners.\nNext: witan verify, then give etcd the output of witan floor ' +
  'identity.\n';

/**
 * Waits until the floor keeper, if the cluster has one, holds the current state.
 *
 * @param isFirst whether that is the first manifest. It only gets a warning: there is no earlier
 *   state to roll back to, and etcd cannot trust the cluster before it.
 * @throws CliError CLI_NOT_KEPT
 */
export async function requireKept(
  printer: Printer,
  client: Client,
  isFirst: boolean,
): Promise<void> {
  const state = await client
    .waitUntilKept(isFirst ? 0 : KEEPER_TIMEOUT_MS)
    .catch((error: unknown): KeptState => {
      if (!(error instanceof ClientError)) throw error;
      return { kind: 'not-kept', reason: describeError(error) };
    });
  if (state.kind !== 'not-kept') return;
  if (isFirst) {
    printer.note(FIRST_MANIFEST);
    return;
  }
  throw new CliError('CLI_NOT_KEPT', { fields: { reason: state.reason } });
}
