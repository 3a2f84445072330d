/** Names for shell completion, from local state. Only slots are fetched from the cluster. */
import type { ValidatedManifest } from '@witan/manifest';
import type { CommandContext } from '../../context.ts';
import { findTarget, settingsDirectory } from '../../contexts/find.ts';
import { readContexts } from '../../contexts/file.ts';
import { trusted } from '../../trust/trust.ts';
import type { NameKind, NamesOf } from './candidates.ts';
import { parseStored } from '../../manifests/manifest-file.ts';
import { storeOf } from '../../trust/connect.ts';

/** Timeout for fetching slots, in seconds. */
const SLOTS_S = '1';

/** Never rejects, because an error would garble the command line. */
export function namesFor(context: CommandContext): NamesOf {
  return async (kind) => {
    try {
      return [...new Set(await namesOf(context, kind))].toSorted();
    } catch {
      return [];
    }
  };
}

async function namesOf(context: CommandContext, kind: NameKind): Promise<readonly string[]> {
  switch (kind) {
    case 'context':
      return (await readContexts(settingsDirectory(context, {}))).all.map(({ name }) => name);
    case 'cluster':
      return (await storeOf(context, {}).list()).map(({ clusterId }) => clusterId);
    case 'slot':
      return await slotsOf(context);
    case 'owner':
      return (await manifests(context)).flatMap(({ owners }) => owners.map(({ name }) => name));
    case 'workload':
      return (await manifests(context)).flatMap(({ workloads }) => [...workloads.keys()]);
    case 'secret':
      return (await manifests(context)).flatMap(({ workloads }) =>
        [...workloads.values()].flatMap(({ secrets }) => secrets.map(({ name }) => name)),
      );
    default:
      return kind satisfies never;
  }
}

/** The current cluster's manifest, or those of all verified clusters if none is selected. */
async function manifests(context: CommandContext): Promise<readonly ValidatedManifest[]> {
  const all = await storeOf(context, {}).list();
  const { context: named } = await findTarget(context, {}).catch(() => ({ context: undefined }));
  const meant = all.filter(({ clusterId }) => clusterId === named?.cluster);
  return (meant.length > 0 ? meant : all).map(({ manifest }) => parseStored(manifest));
}

async function slotsOf(context: CommandContext): Promise<readonly string[]> {
  const quiet = { ...context, printer: { ...context.printer, note: () => undefined } };
  const { client } = await trusted(quiet, { timeout: SLOTS_S });
  try {
    const answers = await client.getStatus();
    return answers.flatMap((answer) => (answer.kind === 'ok' ? answer.status.slots : []));
  } finally {
    client.close();
  }
}
