/** `witan calls list`, `tighten` and `open`. */
import { ClientError } from '@witan/client';
import { CALL_KINDS, endpointText } from '@witan/manifest';
import { reportUpdate } from '../../approvals/outcomes.ts';
import { withClient } from '../../trust/trust.ts';
import type { CommandContext } from '../../context.ts';
import { openSigners } from '../../owner-keys/signer.ts';
import { SIMULATED_WARNING, table } from '../../output/printer.ts';
import { storedKeys } from '../../workspace/stored.ts';
import { readCalls } from '../../calls/read.ts';
import { gapsIn, openCalls, tightenCalls, workloadsOf, type TightenOptions } from './update.ts';

/** @throws CliError, ClientError */
export async function list(context: CommandContext, options: TightenOptions): Promise<void> {
  const signers = await openSigners(
    context,
    options.ownerKey ?? (await storedKeys(context, options)),
  );
  const { deployment, observed } = await withClient(context, options, async (client) => {
    const found = await client.getDeployment();
    if (found.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    return { deployment: found, observed: await readCalls(client, signers, found) };
  });
  const { clusterId, simulated, manifest } = deployment;
  const workloads =
    options.application === undefined
      ? [...(manifest.mesh?.workloads.values() ?? [])]
      : workloadsOf(deployment, options.application);
  const names = new Set(workloads.map(({ name }) => name));
  const carried = observed.calls
    .filter(({ kind, workload }) => CALL_KINDS[kind] === 'carried' && names.has(workload))
    .map((call) => ({ workload: call.workload, kind: call.kind, target: endpointText(call) }))
    .toSorted(inOrder);
  const denied = observed.denied.filter(({ workload }) => names.has(workload)).toSorted(inOrder);
  const [gaps, since] = [gapsIn(observed, workloads), new Date(observed.sinceMs).toISOString()];
  const rows = carried.map(({ workload, kind, target }) => [workload, kind, target]);
  const lines = [
    ...(denied.length > 0 ? ['', 'Denied in the last hour'] : []),
    ...denied.flatMap(({ text, fix }) => [`  ${text}`, `    fix: ${fix}`]),
    ...gaps.map((gap) => `Warning: ${gap}.`),
  ];
  const deniedJson = denied.map(({ workload, kind, target, timeMs, fix }) => {
    return { workload, kind, target, reported: new Date(timeMs).toISOString(), fix };
  });
  context.printer.result<'CallList'>(
    { ok: true, simulated, clusterId, since, carried, denied: deniedJson, gaps },
    (simulated ? SIMULATED_WARNING : '') +
      (rows.length === 0
        ? 'No call was carried.\n'
        : table([['CALLER', 'KIND', 'TARGET'], ...rows])) +
      lines.map((line) => `${line}\n`).join(''),
  );
}

export async function tighten(context: CommandContext, options: TightenOptions): Promise<void> {
  reportUpdate(context, await tightenCalls(context, options));
}

export async function open(context: CommandContext, options: TightenOptions): Promise<void> {
  reportUpdate(context, await openCalls(context, options));
}

function inOrder(
  ...pair: readonly { readonly workload: string; readonly target: string }[]
): number {
  const [one = '', other = ''] = pair.map(({ workload, target }) => `${workload} ${target}`);
  return one.localeCompare(other, 'en');
}
