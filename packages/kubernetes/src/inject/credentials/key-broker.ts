/**
 * Configures a pod's guest components to get registry credentials and image keys from the
 * Coordinators' key broker. The guest pulls images before any container runs, so the initializer
 * cannot deliver them.
 */
import { textList } from '@witan/core';
import { isHeldName, NAMES_PER_WORKLOAD_MAX } from '@witan/manifest';
import { KubernetesError } from '../../errors.ts';
import { asText, field, invalid, optionalList, type Fields, type Located } from '../../fields.ts';
import { guestTexts } from '../../objects/guest-texts.ts';
import {
  imageTable,
  kernelParameters,
  tomlTable,
  type KernelParameters,
} from '../../objects/image-pull.ts';
import type { CoordinatorSettings } from '../../initdata.ts';
import type { KubernetesObject } from '../../objects/objects.ts';
import { mapIn, textIn, type ConfidentialPod } from '../../objects/pods.ts';

/** The annotations for a pod's image pulls. */
export const KEY_BROKER_ANNOTATIONS: {
  /** The imported secret with a Docker `config.json`. */
  readonly registryCredentials: string;
  /** Imported secrets with the keys of encrypted images, comma separated. */
  readonly imageKeys: string;
  /** PEM certificates of the CAs of private registries. */
  readonly registryCa: string;
  /** URL of the HTTP proxy for image pulls. */
  readonly registryProxy: string;
  /** Registries that are reached without the proxy, comma separated. */
  readonly registryNoProxy: string;
} = {
  registryCredentials: 'witan.dev/registry-credentials',
  imageKeys: 'witan.dev/image-keys',
  registryCa: 'witan.dev/registry-ca',
  registryProxy: 'witan.dev/registry-proxy',
  registryNoProxy: 'witan.dev/registry-no-proxy',
};

/** The settings of `generate` that the guest components depend on. */
export interface KeyBrokerSettings {
  /** `name:port` of the key broker; undefined if the Coordinators have none. */
  readonly keyBroker?: string | undefined;
  /** The guests' kernel command lines by runtime class, as far as they are known. */
  readonly commandLines?: ReadonlyMap<string, string> | undefined;
  readonly coordinator: Pick<CoordinatorSettings, 'rootCertificatePem'>;
}

/** The configuration of a pod's guest components. */
export interface GuestComponents {
  /** `aa.toml` and `cdh.toml`, by name. */
  readonly texts: Readonly<Record<string, string>>;
  /** The secrets that the manifest has to grant through the key broker. */
  readonly brokerSecrets: readonly string[];
  readonly warnings: readonly string[];
}

/** Tells the files of an earlier run from those of the pod's owner. */
const HEADER = '# Written by witan generate.\n';
const NAME_FORM = 'REPOSITORY/TYPE/TAG';
const KERNEL_PARAMETERS = 'io.katacontainers.config.hypervisor.kernel_params';

const PRIVATE_IMAGE =
  'has imagePullSecrets, which the guest does not receive, so it cannot pull a private image; ' +
  `set ${KEY_BROKER_ANNOTATIONS.registryCredentials} (docs/deploy/private-images.md)`;
const NO_ROOT =
  "cannot pull its images yet, because the key broker's root CA is unknown; set this manifest, " +
  'then generate again with --pin-cluster ID';

/** The service accounts that give their pods `imagePullSecrets`, as `namespace/name`. */
export function pullAccountsOf(
  objects: readonly KubernetesObject[],
  defaultNamespace: string,
): ReadonlySet<string> {
  const names = objects
    .filter(({ kind, top }) => kind === 'ServiceAccount' && hasPullSecrets(top))
    .map(({ top }) => mapIn(top, 'metadata'))
    .map((of) => `${textIn(of, 'namespace') ?? defaultNamespace}/${textIn(of, 'name') ?? ''}`);
  return new Set(names);
}

function hasPullSecrets(owner: Located<Fields>): boolean {
  return optionalList(owner, 'imagePullSecrets').length > 0;
}

/** @throws KubernetesError KUBERNETES_FIELD_INVALID, KUBERNETES_KEY_BROKER_MISSING */
export function guestComponentsOf(
  pod: ConfidentialPod,
  { keyBroker, commandLines, coordinator: { rootCertificatePem: root } }: KeyBrokerSettings,
  pullAccounts: ReadonlySet<string>,
): GuestComponents {
  const own = Object.entries(guestTexts(pod)).filter(([, text]) => !text.startsWith(HEADER));
  const annotation = (key: keyof typeof KEY_BROKER_ANNOTATIONS): Located | undefined => {
    const found = field(pod.annotations, KEY_BROKER_ANNOTATIONS[key]);
    return found?.value === '' ? undefined : found;
  };
  const [login, keys] = [annotation('registryCredentials'), annotation('imageKeys')];
  const [proxy, noProxy] = [annotation('registryProxy'), annotation('registryNoProxy')];
  const ca = annotation('registryCa');
  const credentials = readNames(login, 1);
  const names = new Set([...credentials, ...readNames(keys, NAMES_PER_WORKLOAD_MAX - 1)]);
  const isConfigured = login !== undefined || own.some(([name]) => name === 'cdh.toml');
  const account = `${pod.namespace}/${textIn(pod.spec, 'serviceAccountName') ?? 'default'}`;
  const isPrivate = hasPullSecrets(pod.spec) || pullAccounts.has(account);
  const warnings = isPrivate && !isConfigured ? [PRIVATE_IMAGE] : [];
  const first = login ?? keys ?? ca ?? proxy ?? noProxy;
  if (first === undefined) return { texts: Object.fromEntries(own), brokerSecrets: [], warnings };
  if (own.length > 0) {
    const found = `initdata with ${own.map(([name]) => name).join(' and ')}`;
    throw invalid({ ...first, value: found }, "either this annotation or the pod's own initdata");
  }
  const lines = [commandLines?.get(pod.runtimeClass), textIn(pod.annotations, KERNEL_PARAMETERS)];
  const kernel = kernelParameters(lines.join(' '));
  const image = imageTable({ credentials: credentials[0], ca, proxy, noProxy }, kernel);
  if (names.size === 0) {
    const texts = { 'cdh.toml': HEADER + defaultClient(kernel) + image };
    return { texts, brokerSecrets: [], warnings };
  }
  if (keyBroker === undefined) {
    const fields = { path: first.path, expected: 'the address of the key broker', found: 'none' };
    throw new KubernetesError('KUBERNETES_KEY_BROKER_MISSING', fields);
  }
  const brokerSecrets = [...names];
  // Without the root CA, the host could answer in the broker's place (I13).
  if (root === undefined) return { texts: {}, brokerSecrets, warnings: [...warnings, NO_ROOT] };
  const url = `https://${keyBroker}`;
  const texts = {
    'aa.toml': HEADER + tomlTable('token_configs.kbs', { url, cert: root }),
    'cdh.toml': HEADER + tomlTable('kbc', { name: 'cc_kbc', url, kbs_cert: root }) + image,
  };
  return { texts, brokerSecrets, warnings };
}

/** `cdh.toml` must name a key broker client. This is the guest's default. */
function defaultClient(kernel: KernelParameters): string {
  const [name, url = ''] = (kernel.get('agent.aa_kbc_params') ?? 'offline_fs_kbc').split('::');
  return tomlTable('kbc', { name, url });
}

function readNames(located: Located | undefined, most: number): readonly string[] {
  if (located === undefined) return [];
  const names = textList(asText(located));
  if (names.length > 0 && names.length <= most && names.every(isHeldName)) return names;
  const count = most === 1 ? 'the name' : `at most ${most} comma-separated names`;
  throw invalid(located, `${count} of an imported secret, as ${NAME_FORM}`);
}
