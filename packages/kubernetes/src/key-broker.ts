/**
 * Configures a pod's guest components to get registry credentials and image keys from the
 * Coordinators' key broker. The guest pulls images before any container runs, so the initializer
 * cannot deliver them.
 */
import { X509Certificate } from 'node:crypto';
import { textList } from '@witan/core';
import { isHeldName, NAMES_PER_WORKLOAD_MAX } from '@witan/manifest';
import { KubernetesError } from './errors.ts';
import { asText, field, invalid, optionalList, type Fields, type Located } from './fields.ts';
import { guestTexts } from './guest-texts.ts';
import type { CoordinatorSettings } from './initdata.ts';
import type { KubernetesObject } from './objects.ts';
import { mapIn, textIn, type ConfidentialPod } from './pods.ts';

/** The annotations of pods that use the key broker. */
export const KEY_BROKER_ANNOTATIONS: {
  /** The imported secret with a Docker `config.json`. */
  readonly registryCredentials: string;
  /** Imported secrets with the keys of encrypted images, comma separated. */
  readonly imageKeys: string;
  /** PEM certificates of the CAs of private registries. */
  readonly registryCa: string;
} = {
  registryCredentials: 'witan.dev/registry-credentials',
  imageKeys: 'witan.dev/image-keys',
  registryCa: 'witan.dev/registry-ca',
};

/** The settings of `generate` that the guest components depend on. */
export interface KeyBrokerSettings {
  /** `name:port` of the key broker; undefined if the Coordinators have none. */
  readonly keyBroker?: string | undefined;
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
const CERTIFICATES = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

const PRIVATE_IMAGE =
  'has imagePullSecrets, which the guest does not receive, so it cannot pull a private image; ' +
  `set ${KEY_BROKER_ANNOTATIONS.registryCredentials} (docs/private-images.md)`;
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
  { keyBroker, coordinator: { rootCertificatePem: root } }: KeyBrokerSettings,
  pullAccounts: ReadonlySet<string>,
): GuestComponents {
  const own = Object.entries(guestTexts(pod)).filter(([, text]) => !text.startsWith(HEADER));
  const annotation = (key: keyof typeof KEY_BROKER_ANNOTATIONS): Located | undefined => {
    const found = field(pod.annotations, KEY_BROKER_ANNOTATIONS[key]);
    return found?.value === '' ? undefined : found;
  };
  const [login, keys] = [annotation('registryCredentials'), annotation('imageKeys')];
  const ca = annotation('registryCa');
  const credentials = readNames(login, 1);
  const names = new Set([...credentials, ...readNames(keys, NAMES_PER_WORKLOAD_MAX - 1)]);
  const isConfigured = login !== undefined || own.some(([name]) => name === 'cdh.toml');
  const account = `${pod.namespace}/${textIn(pod.spec, 'serviceAccountName') ?? 'default'}`;
  const isPrivate = hasPullSecrets(pod.spec) || pullAccounts.has(account);
  const warnings = isPrivate && !isConfigured ? [PRIVATE_IMAGE] : [];
  const first = login ?? keys;
  if (first === undefined) {
    if (ca === undefined) return { texts: Object.fromEntries(own), brokerSecrets: [], warnings };
    const { registryCredentials, imageKeys } = KEY_BROKER_ANNOTATIONS;
    throw invalid({ ...ca, value: 'neither' }, `${registryCredentials} or ${imageKeys} with it`);
  }
  if (own.length > 0) {
    const found = `initdata with ${own.map(([name]) => name).join(' and ')}`;
    throw invalid({ ...first, value: found }, "either this annotation or the pod's own initdata");
  }
  if (keyBroker === undefined) {
    const fields = { path: first.path, expected: 'the address of the key broker', found: 'none' };
    throw new KubernetesError('KUBERNETES_KEY_BROKER_MISSING', fields);
  }
  const image = imageTable(credentials[0], ca && readCertificates(ca));
  const brokerSecrets = [...names];
  // Without the root CA, the host could answer in the broker's place (I13).
  if (root === undefined) return { texts: {}, brokerSecrets, warnings: [...warnings, NO_ROOT] };
  const [url, cert] = [quoted(`https://${keyBroker}`), quoted(root)];
  const texts = {
    'aa.toml': `${HEADER}[token_configs.kbs]\nurl = ${url}\ncert = ${cert}\n`,
    'cdh.toml': `${HEADER}[kbc]\nname = "cc_kbc"\nurl = ${url}\nkbs_cert = ${cert}\n${image}`,
  };
  return { texts, brokerSecrets, warnings };
}

/** Omitted if empty, because this table replaces the image settings on the kernel command line. */
function imageTable(credentials?: string, certificates?: readonly string[]): string {
  const lines = [
    credentials && `authenticated_registry_credentials_uri = ${quoted(`kbs:///${credentials}`)}\n`,
    certificates && `extra_root_certificates = [${certificates.map(quoted).join(', ')}]\n`,
  ].join('');
  return lines === '' ? '' : `\n[image]\n${lines}`;
}

/** For ASCII text, a JSON string is also a TOML basic string. */
function quoted(text: string): string {
  return JSON.stringify(text);
}

function readNames(located: Located | undefined, most: number): readonly string[] {
  if (located === undefined) return [];
  const names = textList(asText(located));
  if (names.length > 0 && names.length <= most && names.every(isHeldName)) return names;
  const count = most === 1 ? 'the name' : `at most ${most} comma-separated names`;
  throw invalid(located, `${count} of an imported secret, as ${NAME_FORM}`);
}

function readCertificates(located: Located): readonly string[] {
  const text = asText(located);
  try {
    const all = (text.match(CERTIFICATES) ?? []).map((pem) => new X509Certificate(pem).toString());
    if (all.length > 0 && text.replaceAll(CERTIFICATES, '').trim() === '') return all;
  } catch {
    // Reported below.
  }
  // Not quoted: it may be a private key.
  throw invalid({ ...located, value: 'other text' }, 'only certificates in PEM');
}
