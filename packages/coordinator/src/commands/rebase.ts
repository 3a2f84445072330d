/** Merges a scoped update into the active manifest, which its signers may not have seen. */
import {
  jsonOf,
  ManifestError,
  scopeOf,
  withScope,
  type Approval,
  type ParseManifest,
} from '@witan/manifest';
import type { StateView } from '@witan/state-machine';
import type { Operation } from './operations.ts';
import { parseInTurns } from './parse-in-turns.ts';

export function approvalsIn(operation: Operation): { readonly approvals: readonly Approval[] } {
  if (operation.kind === 'approve') return { approvals: [operation.approval] };
  return { approvals: 'approvals' in operation ? operation.approvals : [] };
}

/** @returns undefined if the scope no longer fits the other applications */
export async function mergedManifest(
  { manifest: active }: StateView,
  source: Uint8Array,
  scope: string,
  parse: ParseManifest,
): Promise<Uint8Array | undefined> {
  if (active === undefined) return undefined;
  try {
    return (await parseInTurns(parse, withScope(jsonOf(active.bytes), jsonOf(source), scope)))
      .bytes;
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    return undefined;
  }
}

/** An update that cannot be merged stays as it is, and the state machine refuses it. */
export async function rebased(
  operation: Operation,
  view: StateView,
  parse: ParseManifest,
): Promise<Operation> {
  const scope = scopeOf(approvalsIn(operation));
  if (scope === undefined) return operation;
  const previousTransition = view.head;
  if (operation.kind === 'set-manifest') {
    const manifest = await mergedManifest(view, operation.manifest, scope, parse);
    return manifest ? { ...operation, previousTransition, manifest } : operation;
  }
  if (operation.kind !== 'approve' || operation.action.kind !== 'manifest') return operation;
  const manifest = await mergedManifest(view, operation.action.manifest, scope, parse);
  if (manifest === undefined) return operation;
  return { ...operation, previousTransition, action: { ...operation.action, manifest } };
}
