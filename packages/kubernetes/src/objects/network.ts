/** An installation's network settings, and the checks that they share with a pod's annotations. */
import { X509Certificate } from 'node:crypto';
import { textList } from '@witan/core';
import { asText, invalid, type Located } from '../fields.ts';

/** Named after the options of `witan install`. The host can read all of them. */
export interface NetworkSettings {
  /** Certificates in PEM. */
  readonly registryCa?: readonly string[];
  /** `REGISTRY=URL`, in the order in which guests try them. */
  readonly registryMirror?: readonly string[];
  readonly proxy?: string;
  /** Separated by commas. */
  readonly proxyExcept?: string;
  /** `NAME=URL`. */
  readonly endorsementsMirror?: readonly string[];
  readonly endorsementsOffline?: true;
}

const CERTIFICATES = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;
const PROXY = /^https?:\/\/[\w.:[\]-]+\/?$/;
const PROXY_EXCEPTION = /^[\w.:/*[\]-]+$/;
/** Without a dot or a port, an image client takes a host for a user on Docker Hub. */
const HOST = String.raw`[a-z\d-]+(?=[.:])(?:\.[a-z\d-]+)*(?::\d{1,5})?`;
const MIRROR = new RegExp(String.raw`^${HOST}=https://${HOST}(?:/[a-z\d._-]+)*$`);

/** Whether the settings give guests a `cdh.toml`. */
export function changesPulls(network: NetworkSettings = {}): boolean {
  const { registryCa, registryMirror, proxy, proxyExcept } = network;
  return (registryCa ?? registryMirror ?? proxy ?? proxyExcept) !== undefined;
}

/** @throws KubernetesError KUBERNETES_FIELD_INVALID */
export function readProxy(located: Located): string {
  const text = asText(located).trim();
  if (PROXY.test(text) && URL.canParse(text)) return text;
  const expected = 'a URL such as http://proxy:3128, without a password, which the host would see';
  throw unquoted(located, expected);
}

/** @throws KubernetesError KUBERNETES_FIELD_INVALID */
export function readProxyExceptions(located: Located): string {
  const items = textList(asText(located));
  if (items.every((item) => PROXY_EXCEPTION.test(item))) return items.join(',');
  throw invalid(located, 'host names, domains or address ranges, separated by commas');
}

/** @throws KubernetesError KUBERNETES_FIELD_INVALID */
export function readCertificates(located: Located): readonly string[] {
  const text = asText(located);
  try {
    const all = (text.match(CERTIFICATES) ?? []).map((pem) => new X509Certificate(pem).toString());
    const rest = text.replaceAll(CERTIFICATES, '').replaceAll(/^#.*/gm, '');
    if (all.length > 0 && rest.trim() === '') return all;
  } catch {
    // Reported below.
  }
  throw unquoted(located, 'only certificates in PEM');
}

/**
 * Over plain HTTP, the host could read a login, and redirect the pull to the pod's own ports.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function readMirror(located: Located): string {
  // The guest adds /v2 itself.
  const text = asText(located)
    .replace(/(:\/\/[^/]+)\/v2(?=\/|$)/, '$1')
    .replace(/\/$/, '');
  if (MIRROR.test(text)) return text;
  throw unquoted(
    located,
    'REGISTRY=https://HOST[/PATH], such as docker.io=https://hub.example.com',
  );
}

/** The value may contain a password or a private key. */
function unquoted(located: Located, expected: string): Error {
  return invalid({ ...located, value: 'other text' }, expected);
}
