/** `witan context export` and `import`. */
import type { ReferenceValues } from '@witan/attestation';
import { textList } from '@witan/core';
import { timeoutMsOf, type ClusterOptions, type CommandContext } from '../../context.ts';
import {
  exportCluster,
  pinCluster,
  readClusterFile,
  refuseOtherFile,
} from '../../trust/cluster-file.ts';
import { fullEndpoint } from '../../contexts/file.ts';
import { kubeContextFor, remember } from '../../contexts/remember.ts';
import { CliError } from '../../errors.ts';
import { Steps } from '../../kubernetes/steps.ts';
import { parseReferenceValuesFile } from '../../reference-values/reference-values-file.ts';
import { fetchValues } from '../../workspace/published.ts';

export async function contextExport(
  context: CommandContext,
  options: ClusterOptions & { readonly out: string },
): Promise<void> {
  const { out: file } = options;
  await refuseOtherFile(file);
  const { clusterId, floor } = await exportCluster(context, options, file);
  context.printer.result<'ContextExport'>(
    { ok: true, clusterId, file },
    `Wrote ${file}: cluster ${clusterId}, generation ${floor.generation}. It holds no secret.\n`,
  );
}

export async function contextImport(
  context: CommandContext,
  path: string,
  options: ClusterOptions,
): Promise<void> {
  const file = await readClusterFile(path);
  const { clusterId } = file;
  const given = (options.endpoint ?? [context.env['WITAN_ENDPOINTS'] ?? '']).flatMap(textList);
  const endpoints = given.length > 0 ? given : file.endpoints;
  if (endpoints.length === 0) throw new CliError('CLI_NO_ENDPOINT');
  const place = { ...options, endpoint: endpoints };
  await pinCluster(context, place, file, () => publishedBuilds(context, place));
  const kubeContext = await kubeContextFor(context, endpoints);
  const contact = { endpoints, cluster: clusterId, kubeContext, isCurrent: true };
  if ((await remember(context, options, contact)) === undefined)
    throw new CliError('CLI_FILE_NOT_WRITTEN', { fields: { what: 'contexts' } });
  context.printer.result<'ContextExport'>(
    { ok: true, clusterId, file: path },
    `The cluster ${clusterId} is attested and pinned.\n`,
  );
}

async function publishedBuilds(
  context: CommandContext,
  options: ClusterOptions,
): Promise<readonly ReferenceValues[]> {
  const endpoint = fullEndpoint(options.endpoint?.[0] ?? '');
  const [, namespace, name] = /^kubernetes:(.+)\/(.+)$/.exec(endpoint) ?? [];
  if (namespace === undefined || name === undefined) return [];
  const published = await fetchValues(new Steps(context, timeoutMsOf(options)), {
    name,
    namespace,
  });
  return published === undefined ? [] : parseReferenceValuesFile(published.text).coordinatorValues;
}
