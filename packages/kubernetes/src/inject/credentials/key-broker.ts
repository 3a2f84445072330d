/**
 * Configures a pod's guest components to get registry credentials and image keys from the
 * Coordinators' key broker. The guest pulls images before any container runs, so the initializer
 * cannot deliver them.
 */
import { textList } from '@witan/core';
import { isHeldName, NAMES_PER_WORKLOAD_MAX } from '@witan/manifest';
import { annotation } from '../../annotations.ts';
import { KubernetesError } from '../../errors.ts';
import {
  asFields,
  asText,
  invalid,
  optionalList,
  type Fields,
  type Located,
} from '../../fields.ts';
import { guestTexts } from '../../objects/guest-texts.ts';
import {
  imageTable,
  kernelParameters,
  pullTexts,
  reachesMovedImages,
  tomlTable,
  type PullSettings,
} from '../../objects/image-pull.ts';
import {
  changesPulls,
  readCertificates,
  readProxy,
  readProxyExceptions,
} from '../../objects/network.ts';
import type { KubernetesObject } from '../../objects/objects.ts';
import { GENERATED_HEADER as HEADER } from '../../objects/peer-pods.ts';
import { mapIn, textIn } from '../../objects/pods.ts';
import type { Injector, PodDraft } from '../injector.ts';

const unparsed = (found: Located): Located => found;
/** The imported secret with a Docker `config.json`. */
const CREDENTIALS = annotation('witan.dev/registry-credentials', unparsed);
/** Imported secrets with the keys of encrypted images. */
const IMAGE_KEYS = annotation('witan.dev/image-keys', unparsed);
/** PEM certificates of the CAs of private registries. */
const CA = annotation('witan.dev/registry-ca', unparsed);
const PROXY = annotation('witan.dev/registry-proxy', unparsed);
const NO_PROXY = annotation('witan.dev/registry-no-proxy', unparsed);

/** The configuration of a pod's guest components. */
interface GuestComponents {
  /** `aa.toml` and `cdh.toml`, by name. */
  readonly texts: Readonly<Record<string, string>>;
  /** The secrets that the manifest has to grant through the key broker. */
  readonly brokerSecrets: readonly string[];
  readonly warnings: readonly string[];
}

const NAME_FORM = 'REPOSITORY/TYPE/TAG';
const KERNEL_PARAMETERS = 'io.katacontainers.config.hypervisor.kernel_params';

const RUNTIME_HANDLER = 'io.containerd.cri.runtime-handler';
const STOCK_CLASS = /^kata-qemu-(nvidia-gpu-)?(snp|tdx)(-runtime-rs)?$/;

const NOT_INHERITED =
  "has its own cdh.toml, so it does not get the installation's registry CA, mirrors and proxy";
const PRIVATE_IMAGE =
  'has imagePullSecrets, which the guest does not receive, so it cannot pull a private image; ' +
  `set ${CREDENTIALS.key} (docs/deploy/private-images.md)`;
const NO_ROOT =
  "cannot pull its images yet, because the key broker's root CA is unknown; set this manifest, " +
  'then generate again with --pin-cluster ID';

interface PullSummary extends Pick<GuestComponents, 'brokerSecrets'> {
  /** The measured `aa.toml` and `cdh.toml`, by name. */
  readonly guestTexts: GuestComponents['texts'];
  /** Whether the guest unpacks images onto a disk instead of into memory. */
  readonly hasImageDisk: boolean;
}

/** Leaves the pod's specification as it is. */
export const imagePulls: Injector<PullSummary> = {
  annotations: [CREDENTIALS, IMAGE_KEYS, CA, PROXY, NO_PROXY],
  inject: nameRuntimeHandler,
  summarize(pod) {
    const { texts, brokerSecrets, warnings } = guestComponentsOf(pod);
    Object.assign(pod.guestFiles, texts);
    pod.warnings.push(...warnings);
    return { brokerSecrets, guestTexts: texts, hasImageDisk: hasImageDisk(pod) };
  },
  manifestFields: ({ brokerSecrets }) => (brokerSecrets.length > 0 ? { brokerSecrets } : {}),
};

/**
 * Without this annotation, containerd unpacks images on the node, and fails on encrypted layers.
 * Other pods do not get it: the node would list their images without layers, which breaks ordinary
 * pods that use the same images.
 */
function nameRuntimeHandler({ pod, template, settings, requested }: PodDraft): void {
  if (!requested(IMAGE_KEYS) || settings.simulated || settings.containerRuntime === 'cri-o') return;
  // The handler of an owner's class may have any name. A stock one is that of an earlier run.
  const named = textIn(pod.annotations, RUNTIME_HANDLER);
  if (named && !(STOCK_CLASS.test(named) && STOCK_CLASS.test(pod.runtimeClass))) return;
  ((template.value.metadata ??= {}).annotations ??= {})[RUNTIME_HANDLER] = pod.runtimeClass;
}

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
function guestComponentsOf(draft: PodDraft): GuestComponents {
  const { pod, settings, related, requested, measured } = draft;
  const { keyBroker, commandLines } = settings;
  const root = settings.coordinator.rootCertificatePem;
  const own = Object.entries(guestTexts(pod)).filter(([, text]) => !text.startsWith(HEADER));
  const [login, keys, ca, proxy, noProxy] = [CREDENTIALS, IMAGE_KEYS, CA, PROXY, NO_PROXY].map(
    requested,
  );
  const credentials = readNames(login, 1);
  const names = new Set([...credentials, ...readNames(keys, NAMES_PER_WORKLOAD_MAX - 1)]);
  const hasOwnHub = own.some(([name]) => name === 'cdh.toml');
  const isConfigured = login !== undefined || hasOwnHub;
  const account = `${pod.namespace}/${textIn(pod.spec, 'serviceAccountName') ?? 'default'}`;
  const isPrivate = hasPullSecrets(pod.spec) || related.pullAccounts.has(account);
  // The adaptor passes pull secrets on. Its VMs pull outside the network that has the key broker.
  const secret = login ?? keys;
  if (measured.peerPod && secret)
    throw invalid(secret, 'no key broker in a peer pod; use imagePullSecrets');
  const warnings = isPrivate && !isConfigured && !measured.peerPod ? [PRIVATE_IMAGE] : [];
  const first = login ?? keys ?? ca ?? proxy ?? noProxy;
  if (first !== undefined && own.length > 0) {
    const found = `initdata with ${own.map(([name]) => name).join(' and ')}`;
    throw invalid({ ...first, value: found }, "either this annotation or the pod's own initdata");
  }
  const lines = [commandLines?.get(pod.runtimeClass), textIn(pod.annotations, KERNEL_PARAMETERS)];
  const kernel = kernelParameters(lines.join(' '));
  const pull = { ...pullSettingsOf(draft), credentials: credentials[0] };
  if (secret === undefined) {
    if (hasOwnHub && changesPulls(settings.network)) warnings.push(NOT_INHERITED);
    const texts = { ...pullTexts(pull, kernel), ...Object.fromEntries(own) };
    return { texts, brokerSecrets: [], warnings };
  }
  if (keyBroker === undefined) {
    const fields = { path: secret.path, expected: 'the address of the key broker', found: 'none' };
    throw new KubernetesError('KUBERNETES_KEY_BROKER_MISSING', fields);
  }
  const brokerSecrets = [...names];
  // Without the root CA, the host could answer in the broker's place (I13).
  if (root === undefined) return { texts: {}, brokerSecrets, warnings: [...warnings, NO_ROOT] };
  const image = imageTable(pull, kernel);
  const url = `https://${keyBroker}`;
  const texts = {
    'aa.toml': HEADER + tomlTable('token_configs.kbs', { url, cert: root }),
    'cdh.toml': HEADER + tomlTable('kbc', { name: 'cc_kbc', url, kbs_cert: root }) + image,
  };
  return { texts, brokerSecrets, warnings };
}

/** Kata mounts this device at the default directory for images. */
function hasImageDisk({ applications }: PodDraft): boolean {
  return applications
    .flatMap((one) => optionalList(one, 'volumeDevices'))
    .some((one) => textIn(asFields(one), 'devicePath') === '/dev/trusted_store');
}

/** A pod's CAs add to those of the installation, and its proxy settings replace them. */
function pullSettingsOf(draft: PodDraft): PullSettings {
  const { pod, settings, requested } = draft;
  const { network = {}, smallRunClasses, closedClasses } = settings;
  const [ca, proxy, noProxy] = [CA, PROXY, NO_PROXY].map(requested);
  const wouldExpose = optionalList(pod.spec, 'volumes').some((one) =>
    reachesMovedImages(textIn(mapIn(asFields(one), 'hostPath'), 'path') ?? ''),
  );
  return {
    ...network,
    ...(ca && { registryCa: [...(network.registryCa ?? []), ...readCertificates(ca)] }),
    ...(proxy && { proxy: readProxy(proxy) }),
    ...(noProxy && { proxyExcept: readProxyExceptions(noProxy) }),
    // Otherwise the table could drop a signature policy or a proxy of an unknown command line.
    blocksHttp: closedClasses?.includes(pod.runtimeClass),
    movesImages:
      !hasImageDisk(draft) && !wouldExpose && smallRunClasses?.includes(pod.runtimeClass),
  };
}

function readNames(located: Located | undefined, most: number): readonly string[] {
  if (located === undefined) return [];
  const names = textList(asText(located));
  if (names.length > 0 && names.length <= most && names.every(isHeldName)) return names;
  const count = most === 1 ? 'the name' : `at most ${most} comma-separated names`;
  throw invalid(located, `${count} of an imported secret, as ${NAME_FORM}`);
}
