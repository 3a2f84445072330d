/** Conditions under which a real guest cannot pull its images. It reports none of them clearly. */
import { CLOSED_PROXY_URL, type NetworkSettings } from '@witan/kubernetes';
import { CliError } from '../errors.ts';
import { parseToml, type TomlTable, type TomlValue } from './toml.ts';

const LOOPBACK = /^((?:(?:[\w.-]+\.)?localhost|127(?:\.\d+){3}|0\.0\.0\.0|\[::1\])(?::\d+)?)\//i;
const KEY_BROKER_CLIENT = 'a table [kbc] with a name, such as "offline_fs_kbc"';
const CREDENTIALS = 'authenticated_registry_credentials_uri';

/** One warning for each image whose registry is on loopback and has no mirror. */
export function loopbackWarnings(
  images: readonly string[],
  network: NetworkSettings | undefined,
  advice: string = 'push it to a registry with HTTPS, and pass --registry',
): readonly string[] {
  return [...new Set(images)].flatMap((image) => {
    const host = LOOPBACK.exec(image)?.[1];
    if (host === undefined || network?.registryMirror?.some((one) => one.startsWith(`${host}=`)))
      return [];
    const [name] = image.split('@');
    return `a guest cannot pull ${name}, because ${host} is the guest itself; ${advice}`;
  });
}

/** A value of `aa.toml` or `cdh.toml`. A file that is absent or is not TOML has none. */
export function guestValue(text = '', ...path: readonly string[]): TomlValue | undefined {
  try {
    let value: TomlValue | undefined = parseToml(text, '');
    for (const key of path) value = value instanceof Map ? value.get(key) : undefined;
    return value;
  } catch (error) {
    if (error instanceof CliError) return undefined;
    throw error;
  }
}

/** Why pulls can use plain HTTP, if they can. @param image the table `[image]` of `cdh.toml` */
export function plainHttpCause(image: TomlValue | undefined): string | undefined {
  const proxies = image instanceof Map ? image.get('image_pull_proxy') : undefined;
  if (!(proxies instanceof Map) || proxies.get('http_proxy') !== CLOSED_PROXY_URL)
    return 'without a generated cdh.toml';
  return (proxies.get('no_proxy') ?? '') === '' ? undefined : 'for the exceptions from its proxy';
}

/**
 * A warning if a registry can send the pod's image client to the pod's own ports.
 *
 * @param image the table `[image]` of the pod's `cdh.toml`
 */
export function redirectWarnings(pod: string, image: TomlTable | undefined): readonly string[] {
  const cause = plainHttpCause(image);
  if (cause === undefined) return [];
  return [
    `${pod} allows plain HTTP ${cause}, so a registry may redirect a pull to the pod's own ` +
      'ports; put it in the mesh, or see docs/install/network.md#redirected-pulls',
  ];
}

/**
 * Checks `aa.toml` and `cdh.toml`. No error quotes them, because they may hold credentials.
 *
 * @param owner the pod or option that has them, for errors
 * @returns the table `[image]` of `cdh.toml`
 * @throws CliError CLI_GUEST_CONFIG_INVALID, CLI_KATA_INVALID
 */
export function checkGuestTexts(
  texts: Readonly<Record<string, string>>,
  owner: string,
): TomlTable | undefined {
  const { 'aa.toml': agent = '', 'cdh.toml': hub } = texts;
  parseToml(agent, `aa.toml of ${owner}`);
  if (hub === undefined) return undefined;
  const path = `cdh.toml of ${owner}`;
  const refuse = (expected: string, found: string): CliError =>
    new CliError('CLI_GUEST_CONFIG_INVALID', { fields: { path, expected, found } });
  const document = parseToml(hub, path);
  const [client, image] = [document.get('kbc'), document.get('image')];
  if (!(client instanceof Map) || typeof client.get('name') !== 'string')
    throw refuse(KEY_BROKER_CLIENT, 'no kbc.name');
  if (image === undefined) return undefined;
  if (!(image instanceof Map)) throw refuse('a table [image]', 'a value');
  const login = image.get(CREDENTIALS) ?? 'kbs:';
  if (typeof login === 'string' && /^(kbs[+:]|file:|\/)/.test(login)) return image;
  throw refuse(`a kbs:// or file:// address as ${CREDENTIALS}`, 'other text');
}
