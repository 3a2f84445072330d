/** Whether the host can obtain the credential for the sealing provider, and with it the seed. */
import type { VaultLogin } from '@witan/keys';
import { guestValue, plainHttpCause } from '../kata/guest-pull.ts';

/** A token of type `coco_as` needs no fresh evidence, and a Coordinator gives anyone its own. */
const KBS_TOKEN_URL = 'http://127.0.0.1:8006/aa/token?token_type=kbs';

const isHttps = (url: unknown): boolean => typeof url === 'string' && /^https:\/\//i.test(url);

/**
 * Kubernetes delivers files through the host, so only `jwtUrl` can keep the host out. Its token is
 * a bearer token, which the guest's data hub also sends to its key broker, and which a registry
 * receives if it can name `jwtUrl` as its token service.
 *
 * @param texts the entries of the Coordinators' initdata
 * @param isPeerPod whether the image client runs outside the pod's network namespace
 * @returns what exposes the login, if anything; never text of the files
 */
export function loginExposure(
  login: VaultLogin,
  texts: ReadonlyMap<string, string>,
  isPeerPod: boolean,
): string | undefined {
  if (!('jwtUrl' in login)) return `a ${login.method} login`;
  if (login.jwtUrl !== KBS_TOKEN_URL) return `a jwtUrl other than ${KBS_TOKEN_URL}`;
  const [agent, hub] = [texts.get('aa.toml'), texts.get('cdh.toml')];
  const urlOf = (service: string): unknown => guestValue(agent, 'token_configs', service, 'url');
  if (![urlOf('kbs'), urlOf('coco_as') ?? urlOf('kbs')].every(isHttps))
    return 'aa.toml without https';
  // This also requires cdh.toml, which overrides `agent.aa_kbc_params`.
  if (hub === undefined || (!isPeerPod && plainHttpCause(guestValue(hub, 'image')) !== undefined))
    return 'image pulls that allow plain HTTP (docs/install/network.md#redirected-pulls)';
  const [client, broker = ''] = [guestValue(hub, 'kbc', 'name'), guestValue(hub, 'kbc', 'url')];
  const isSafe =
    client === 'offline_fs_kbc' || (client === 'cc_kbc' && (broker === '' || isHttps(broker)));
  return isSafe ? undefined : 'a key broker without https in cdh.toml or agent.aa_kbc_params';
}
