/**
 * The table `[image]` of `cdh.toml`, with which the guest pulls images. The table replaces all
 * image settings of the kernel command line, so it has to repeat them.
 */
import { posix } from 'node:path';
import { changesPulls, type NetworkSettings } from './network.ts';
import { GENERATED_HEADER } from './peer-pods.ts';

/** How one guest pulls its images. */
export interface PullSettings extends NetworkSettings {
  /** The name of the imported secret with the registry credentials. */
  readonly credentials?: string | undefined;
  /** Unpacks the images outside /run. */
  readonly movesImages?: boolean | undefined;
  /** Writes the table even if it only blocks plain HTTP, which every table does. */
  readonly blocksHttp?: boolean | undefined;
}

/** Kernel parameters by name. */
export type KernelParameters = ReadonlyMap<string, string>;

/**
 * The guest's /dev/shm has half of its memory, and containers get another one. /tmp is as large,
 * but systemd deletes old files there, by a clock that the host sets. A path longer than the
 * default would lower the limit of layers.
 */
const IMAGE_DIRECTORY = '/dev/shm/witan/guest-image';

/**
 * A registry can name any URL as a redirect or as its token service, also one on the pod's
 * loopback. Plain HTTP therefore goes to a port on which nothing can listen. The owner's proxy
 * would not do: the host resolves its name.
 */
export const CLOSED_PROXY_URL = 'http://127.0.0.1:0';

/** Whether a bind mount of this path of the guest can expose moved images. */
export function reachesMovedImages(source: string): boolean {
  return /^\/dev(?:$|\/shm(?:$|\/))/.test(posix.resolve('/', source));
}

/** As for image-rs, the last of several values counts. */
export function kernelParameters(commandLine: string): KernelParameters {
  const pairs = commandLine.matchAll(/(?<!\S)([^\s=]+)=(\S*)/g);
  return new Map([...pairs].map(([, name = '', value = '']) => [name, value]));
}

/** @returns the empty string if the settings change nothing, so that the command line applies */
export function imageTable(settings: PullSettings, kernel: KernelParameters): string {
  const { credentials, registryCa, registryMirror, proxy, proxyExcept } = settings;
  const directory = settings.movesImages === true ? IMAGE_DIRECTORY : undefined;
  const hasSettings = (credentials ?? directory) !== undefined || changesPulls(settings);
  if (!hasSettings && settings.blocksHttp !== true) return '';
  const verifiesSignatures = kernel.get('agent.enable_signature_verification') === 'true';
  const image = tomlTable('image', {
    authenticated_registry_credentials_uri:
      credentials === undefined ? kernel.get('agent.image_registry_auth') : `kbs:///${credentials}`,
    image_security_policy_uri: verifiesSignatures
      ? kernel.get('agent.image_policy_file')
      : undefined,
    extra_root_certificates: registryCa,
    work_dir: directory,
  });
  const proxies = tomlTable('image.image_pull_proxy', {
    https_proxy: proxy ?? kernel.get('agent.https_proxy'),
    http_proxy: CLOSED_PROXY_URL,
    no_proxy: withoutLoopback(proxyExcept ?? kernel.get('agent.no_proxy')),
  });
  const tables = [image, proxies, ...mirrorTables(registryMirror ?? [])];
  return tables.map((table) => table && `\n${table}`).join('');
}

/** Lists of exceptions usually name loopback, where no guest has a registry. */
function withoutLoopback(exceptions = ''): string | undefined {
  const loopback = /^(?:\.?localhost|127(?:\.\d+){3}|0\.0\.0\.0$|\[?::1\]?)(?:\/\d+)?$/i;
  const kept = exceptions.split(',').filter((one) => !loopback.test(one));
  return kept.join(',') || undefined;
}

/** A registry without a `location` is asked after its mirrors. */
function mirrorTables(mirrors: readonly string[]): readonly string[] {
  const pairs = mirrors.map((mirror) => mirror.split('=https://'));
  return [...Map.groupBy(pairs, ([prefix]) => prefix)].flatMap(([prefix, same]) => [
    tomlTable('[image.registry_config.registry]', { prefix }),
    ...same.map(([, location]) =>
      tomlTable('[image.registry_config.registry.mirror]', { location }),
    ),
  ]);
}

/**
 * The `cdh.toml` of a guest that does not use Witan's key broker, if it needs one.
 *
 * @param base a file without image settings; by default, one with the guest's own key broker client
 */
export function pullTexts(
  settings: PullSettings,
  kernel: KernelParameters,
  base?: string,
): Readonly<Record<string, string>> {
  const image = imageTable(settings, kernel);
  if (image === '') return {};
  const [name, url = ''] = (kernel.get('agent.aa_kbc_params') ?? 'offline_fs_kbc').split('::');
  return { 'cdh.toml': (base ?? GENERATED_HEADER + tomlTable('kbc', { name, url })) + image };
}

/** Leaves out undefined values, and a table without values. */
export function tomlTable(
  name: string,
  values: Readonly<Record<string, string | readonly string[] | undefined>>,
): string {
  // For ASCII text, a JSON string is also a TOML basic string.
  const quoted = (text: string): string => JSON.stringify(text);
  const lines = Object.entries(values).flatMap(([key, value]) => {
    if (value === undefined) return [];
    const text = typeof value === 'string' ? quoted(value) : `[${value.map(quoted).join(', ')}]`;
    return [`${key} = ${text}\n`];
  });
  return lines.length === 0 ? '' : `[${name}]\n${lines.join('')}`;
}
