/** Chooses the way to a workload's port. It needs no trust, because every pod is verified. */
import { isAddress } from '@witan/client';
import { endpointText, workloadsBehind, type Mesh, type MeshEndpoint } from '@witan/manifest';
import type { CommandContext } from '../../context.ts';
import { missingOption, wrongOption } from '../../errors.ts';
import { Route } from './route.ts';

/** See `Route`. */
export type Via = Pick<Route, 'address' | 'close'>;

/** @param given the value of `--via` @throws CliError CLI_USAGE */
export function viaOf(
  context: CommandContext,
  given: string | undefined,
  mesh: Mesh | undefined,
  target: MeshEndpoint,
): Via {
  const option = '--via';
  const inside = /^kubernetes:(\w[\w.-]*:\d+)$/.exec(given ?? '')?.[1];
  if (given !== undefined && !isAddress(inside ?? given)) {
    throw wrongOption({ option, expected: 'HOST:PORT, or kubernetes:HOST:PORT', found: given });
  }
  if (given !== undefined && inside === undefined) {
    return { address: () => Promise.resolve(given), close: () => undefined };
  }
  const site = context.kubernetes.forwarderSite();
  if (site === undefined) {
    const expected = 'HOST:PORT, unless --endpoint is kubernetes:NAMESPACE';
    throw missingOption({ option, expected, found: given ?? 'nothing' });
  }
  const address = inside ?? serviceOf(mesh, target);
  if (address !== undefined) return new Route(context, site, address);
  const expected = `kubernetes:POD-IP:${target.port}, because no Service leads to this port`;
  throw missingOption({ option, expected, found: 'nothing' });
}

/** Prefers a Service with only ready pods, and only those of this workload. */
function serviceOf(mesh: Mesh | undefined, target: MeshEndpoint): string | undefined {
  const found = [...(mesh?.services.values() ?? [])].flatMap((service) => {
    const { name, headless, ports, publishNotReady } = service;
    const behind = new Set(workloadsBehind(service));
    const isHeadless = name.startsWith(`${headless}.`);
    const { port } =
      isHeadless && behind.has(target.name)
        ? target
        : (ports.find(({ targets }) => targets.map(endpointText).includes(endpointText(target))) ??
          {});
    const rank = 4 * behind.size + 2 * Number(publishNotReady) + Number(isHeadless);
    return port === undefined ? [] : [{ rank, address: `${name}.svc:${port}` }];
  });
  return found.toSorted((one, other) => one.rank - other.rank)[0]?.address;
}
