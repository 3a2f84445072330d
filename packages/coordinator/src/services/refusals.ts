/** Converts rejected requests into public errors for clients. */
import { CodedError, type SlotName } from '@witan/core';
import { ManifestError, type ValidatedManifest } from '@witan/manifest';
import type { Cluster } from '@witan/replica';
import type { CommandResult } from '@witan/state-machine';
import { PublicError } from '@witan/transport';
import type { ServiceContext } from './context.ts';

/**
 * Parses a request, or a part of it.
 *
 * @throws PublicError REQUEST_INVALID, or the error code of an invalid manifest or approval
 */
export function acceptable<Value>(read: () => Value): Value {
  try {
    return read();
  } catch (error) {
    throw unacceptable(error);
  }
}

/** Converts a parse error into a public error. Other errors are returned unchanged. */
export function unacceptable(error: unknown): unknown {
  if (!(error instanceof CodedError)) return error;
  const code = error instanceof ManifestError ? error.code : 'REQUEST_INVALID';
  const message = 'the request is invalid';
  return new PublicError('INVALID_ARGUMENT', code, message, error.fields, error);
}

/**
 * The error for a write that the state machine rejected.
 *
 * @param result its result
 */
export function refusalOf(result: CommandResult): PublicError {
  switch (result.kind) {
    case 'conflict': {
      const fields = { expected: result.expected, found: result.found };
      const message = 'the update is not based on the latest transition';
      return new PublicError('ABORTED', 'CONFLICT', message, fields);
    }
    case 'refused': {
      const { code, path, expected, found } = result;
      const message = 'the update is not allowed';
      return new PublicError('PERMISSION_DENIED', code, message, { path, expected, found });
    }
    case 'key-reused':
      return new PublicError(
        'ALREADY_EXISTS',
        'REQUEST_KEY_REUSED',
        'the request key belongs to another request',
      );
    default:
      return new PublicError(
        'INTERNAL',
        'UNEXPECTED_RESULT',
        'the write had an unexpected result',
        {
          kind: result.kind,
        },
      );
  }
}

/**
 * Refuses a manifest that this replica does not meet. The first one must accept every member too:
 * they have held the seed since the bootstrap, and the owner has attested only this replica (I12).
 */
export async function refuseForeignCoordinators(
  context: ServiceContext,
  manifest: ValidatedManifest,
): Promise<void> {
  const result = await context.rules.meetsOwn(manifest);
  if (result.kind === 'accepted') {
    // The writer checks again, on the cluster that it commits to.
    const { cluster } = context.replica;
    if (cluster?.founders !== undefined) await refuseUnlistedMembers(context, cluster, manifest);
    return;
  }
  // The entry that came closest; one for another TEE says nothing.
  const closest = result.refusals.find(({ code }) => code === result.code);
  const fields = { check: result.code, ...closest?.detail };
  const message = 'no Coordinator entry of the manifest matches this replica';
  throw new PublicError('FAILED_PRECONDITION', 'COORDINATOR_NOT_LISTED', message, fields);
}

/** Refuses a cluster's first manifest unless it accepts every holder of the seed. */
export async function refuseUnlistedMembers(
  { replica, rules, network }: ServiceContext,
  cluster: Cluster,
  manifest: ValidatedManifest,
): Promise<void> {
  if (cluster.generation !== 0) return;
  const own = replica.peerStatus();
  const all = [...(cluster.founders ?? []), ...cluster.members()];
  const holders = all.filter(({ incarnation }) => incarnation !== own.self.incarnation);
  const unattested = (): readonly SlotName[] => [
    ...new Set(holders.filter((one) => !rules.evidenceOf(one.incarnation)).map(({ slot }) => slot)),
  ];
  // Two followers may never have met.
  await Promise.allSettled(unattested().map((slot) => network.greet(slot, own)));
  // Only a founder knows who received the seed at the bootstrap.
  if (cluster.founders === undefined || unattested().length > 0) {
    const message = 'this replica has not attested every replica that has held the seed';
    throw new PublicError('UNAVAILABLE', 'FOUNDERS_UNKNOWN', message, {
      found: `not attested: ${unattested().join(', ') || 'the founders'}`,
    });
  }
  const unlisted = holders.filter(({ incarnation }) => !rules.isAccepted(incarnation, manifest));
  if (unlisted.length === 0) return;
  const fields = {
    expected: 'a first manifest that accepts every replica, or a restart of all replicas',
    found: `not accepted: ${[...new Set(unlisted.map(({ slot }) => slot))].join(', ')}`,
  };
  const message = 'the first manifest does not accept a replica that has held the seed';
  throw new PublicError('FAILED_PRECONDITION', 'COORDINATOR_NOT_LISTED', message, fields);
}
