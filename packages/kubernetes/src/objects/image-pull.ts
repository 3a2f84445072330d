/**
 * The table `[image]` of `cdh.toml`, with which the guest pulls images. The table replaces all
 * image settings of the kernel command line, so it has to repeat them.
 */
import { X509Certificate } from 'node:crypto';
import { textList } from '@witan/core';
import { asText, invalid, type Located } from '../fields.ts';

/** A pod's annotations for its image pulls. */
export interface PullSettings {
  /** The name of the imported secret with the registry credentials. */
  readonly credentials: string | undefined;
  readonly ca: Located | undefined;
  readonly proxy: Located | undefined;
  readonly noProxy: Located | undefined;
}

/** Kernel parameters by name. */
export type KernelParameters = ReadonlyMap<string, string>;

const CERTIFICATES = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;
const PROXY = /^https?:\/\/[\w.:[\]-]+\/?$/;
const PROXY_EXCEPTION = /^[\w.:/*[\]-]+$/;

/** As for image-rs, the last of several values counts. */
export function kernelParameters(commandLine: string): KernelParameters {
  const pairs = commandLine.matchAll(/(?<!\S)([^\s=]+)=(\S*)/g);
  return new Map([...pairs].map(([, name = '', value = '']) => [name, value]));
}

/**
 * @returns the empty string if the pod changes nothing, so that the command line applies
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function imageTable(settings: PullSettings, kernel: KernelParameters): string {
  const { credentials, ca, proxy, noProxy } = settings;
  if ((credentials ?? ca ?? proxy ?? noProxy) === undefined) return '';
  const verifiesSignatures = kernel.get('agent.enable_signature_verification') === 'true';
  const url = proxy && readProxy(proxy);
  const image = tomlTable('image', {
    authenticated_registry_credentials_uri:
      credentials === undefined ? kernel.get('agent.image_registry_auth') : `kbs:///${credentials}`,
    image_security_policy_uri: verifiesSignatures
      ? kernel.get('agent.image_policy_file')
      : undefined,
    extra_root_certificates: ca && readCertificates(ca),
  });
  const proxies = tomlTable('image.image_pull_proxy', {
    https_proxy: url ?? kernel.get('agent.https_proxy'),
    http_proxy: url ?? kernel.get('agent.http_proxy'),
    no_proxy: noProxy === undefined ? kernel.get('agent.no_proxy') : readExceptions(noProxy),
  });
  return [image, proxies].map((table) => table && `\n${table}`).join('');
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

function readProxy(located: Located): string {
  const text = asText(located).trim();
  if (PROXY.test(text) && URL.canParse(text)) return text;
  // Not quoted: it may contain a password.
  const expected = 'a URL such as http://proxy:3128, without a password, which the host would see';
  throw invalid({ ...located, value: 'other text' }, expected);
}

function readExceptions(located: Located): string {
  const items = textList(asText(located));
  if (items.every((item) => PROXY_EXCEPTION.test(item))) return items.join(',');
  throw invalid(located, 'host names, domains or address ranges, separated by commas');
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
