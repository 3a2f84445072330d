/** Saves a context for a cluster that a command has just created or contacted. */
import type { ClusterOptions, CommandContext } from '../context.ts';
import { currentKubeContext } from '../kubectl/kubeconfig.ts';
import { isKubernetesEndpoint } from '../kubectl/pods.ts';
import { updateContexts, type NamedCluster, fullEndpoint } from './file.ts';
import { findTarget, settingsDirectory } from './find.ts';
import { warningText } from '../output/warning-text.ts';

/** A cluster to remember. */
export interface ClusterContact {
  /** Default: derived from the first endpoint. */
  readonly name?: string;
  readonly endpoints: readonly string[];
  readonly cluster?: string;
  readonly kubeContext?: string | undefined;
  /** Makes it the current context; otherwise it becomes current only if none is. */
  readonly isCurrent?: boolean;
  /** The Coordinators were installed anew, so the id of their predecessors no longer applies. */
  readonly isNew?: boolean;
}

/**
 * Saves a cluster's endpoints and reports it. An existing context keeps its name. If the contexts
 * file is unusable, this is reported and the command still succeeds.
 *
 * @returns the name of the context, if one was saved
 */
export async function remember(
  context: CommandContext,
  options: Pick<ClusterOptions, 'configDir'>,
  met: ClusterContact,
): Promise<string | undefined> {
  const directory = settingsDirectory(context, options);
  try {
    let note = '';
    let saved: string | undefined;
    await updateContexts(directory, (before) => {
      const known = knownAs(before.all, met);
      const name = known?.name ?? freeName(before.all, met.name ?? nameOf(met.endpoints));
      const { endpoints, kubeContext = known?.kubeContext } = met;
      const cluster = met.cluster ?? (met.isNew === true ? undefined : known?.cluster);
      saved = name;
      const next: NamedCluster = {
        name,
        endpoints,
        ...(cluster !== undefined && { cluster }),
        ...(kubeContext !== undefined && { kubeContext }),
      };
      const current = met.isCurrent === true ? name : (before.current ?? name);
      const use = current === name ? 'commands use it now' : `witan context use ${name}`;
      const isNews = known === undefined || current !== before.current;
      note = isNews ? `Context ${name} names this cluster: ${use}.\n` : '';
      return { current, all: [...before.all.filter((one) => one.name !== name), next] };
    });
    if (note !== '') context.printer.note(note);
    return saved;
  } catch (error) {
    context.printer.note(`No context was kept: ${warningText(error)}.\n`);
    return undefined;
  }
}

/** Removes the contexts of a deleted cluster. */
export async function forget(context: CommandContext, endpoints: readonly string[]): Promise<void> {
  await updateContexts(settingsDirectory(context, {}), ({ current, all }) => {
    const rest = all.filter((one) => !one.endpoints.some((each) => endpoints.includes(each)));
    const isKept = current !== undefined && rest.some(({ name }) => name === current);
    return { all: rest, ...(isKept && { current }) };
  });
}

/** The kubeconfig context to record for these endpoints, if they need one. */
export async function kubeContextFor(
  { env, kubernetes }: CommandContext,
  endpoints: readonly string[],
): Promise<string | undefined> {
  if (!endpoints.some(isKubernetesEndpoint)) return undefined;
  return kubernetes.kubeContext ?? (await currentKubeContext(env));
}

/** Saves a context for the cluster at the endpoints that the options select. */
export async function rememberTarget(
  context: CommandContext,
  options: ClusterOptions,
  cluster: string,
): Promise<void> {
  const { endpoints: given, context: named } = await findTarget(context, options);
  const endpoints = given.map((one) => context.kubernetes.resolved(one));
  const name = named === undefined ? {} : { name: named.name };
  const kubeContext = await kubeContextFor(context, endpoints);
  await remember(context, options, { ...name, endpoints, cluster, kubeContext });
}

/** Matches by name, then by id, and last by address, which another cluster may have taken over. */
function knownAs(all: readonly NamedCluster[], met: ClusterContact): NamedCluster | undefined {
  if (met.name !== undefined) return all.find((one) => one.name === met.name);
  // The same `kubernetes:` endpoint in another Kubernetes cluster is another address.
  const isNearby = ({ kubeContext }: NamedCluster): boolean =>
    kubeContext === undefined || met.kubeContext === undefined || kubeContext === met.kubeContext;
  const endpoints = met.endpoints.map(fullEndpoint);
  return (
    all.find((one) => one.cluster !== undefined && one.cluster === met.cluster) ??
    all.find(
      (one) =>
        isNearby(one) && one.endpoints.some((each) => endpoints.includes(fullEndpoint(each))),
    )
  );
}

/** `kubernetes:shop/witan` becomes `shop`; `witan-0.example.org:7070` loses its port. */
function nameOf([first = '']: readonly string[]): string {
  const [, namespace, name = 'witan'] = /^kubernetes:([^/]+)(?:\/(.+))?$/.exec(first) ?? [];
  if (namespace !== undefined) return namespace === 'default' ? name : namespace;
  const host = first.replace(/:\d+$/, '').replaceAll(/[^\w.-]/g, '');
  return host === '' ? 'witan' : host;
}

function freeName(all: readonly NamedCluster[], wanted: string): string {
  const taken = new Set(all.map(({ name }) => name));
  let name = wanted;
  for (let number = 2; taken.has(name); number += 1) name = `${wanted}-${number}`;
  return name;
}
