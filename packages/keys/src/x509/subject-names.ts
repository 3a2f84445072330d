/** Validates the names in the certificates that a CA issues. */
import { isIP } from 'node:net';
import { invalid } from './certificate-fields.ts';

/** Maximum DNS SANs per certificate; equal to the manifest's limit per workload. */
export const DNS_NAMES_MAX = 64;
/** Maximum IP SANs per certificate; equal to the manifest's limit per workload. */
export const IP_ADDRESSES_MAX = 64;
const COMMON_NAME = /^[A-Za-z0-9]([A-Za-z0-9 ._/-]{0,62}[A-Za-z0-9])?$/;
const DNS_LABEL = /^[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9])?$/;
const SPIFFE_ID = /^spiffe:\/\/[a-z0-9._-]{1,255}\/workload\/[A-Za-z0-9._-]{1,253}$/;

/** The SPIFFE id of a workload. @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID */
export function workloadSpiffeId(trustDomain: string, workload: string): string {
  const uri = `spiffe://${trustDomain}/workload/${workload}`;
  checkUri(uri);
  return uri;
}

/** @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID */
export function checkCommonName(name: string): void {
  if (!COMMON_NAME.test(name)) {
    throw invalid('commonName', 'at most 64 letters, digits, spaces, dots, slashes, dashes', name);
  }
}

/** @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID */
export function checkDnsNames(names: readonly string[]): void {
  if (names.length > DNS_NAMES_MAX) {
    throw invalid('dnsNames', `at most ${DNS_NAMES_MAX}`, String(names.length));
  }
  for (const name of names) {
    const domain = name.startsWith('*.') ? name.slice(2) : name;
    const labels = domain.split('.');
    const isWide = domain !== name && labels.length < 2;
    const fits = name.length <= 253 && labels.every((label) => DNS_LABEL.test(label)) && !isWide;
    if (!fits) {
      const expected = 'a lower-case DNS name (RFC 1123), or *. before one of two labels or more';
      throw invalid('dnsNames', expected, name);
    }
  }
}

/** @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID */
export function checkIpAddresses(addresses: readonly string[]): void {
  if (addresses.length > IP_ADDRESSES_MAX) {
    throw invalid('ipAddresses', `at most ${IP_ADDRESSES_MAX}`, String(addresses.length));
  }
  for (const address of addresses) {
    const fits = isIP(address) !== 0 && !address.includes('%');
    if (!fits) throw invalid('ipAddresses', 'an IPv4 or IPv6 address without zone', address);
  }
}

/** @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID */
export function checkUri(uri: string): void {
  if (!SPIFFE_ID.test(uri)) {
    throw invalid('uri', 'spiffe://<trust domain>/workload/<name>', uri);
  }
}

/** The trust domain of SPIFFE ids: no two clusters share one. */
export function trustDomainOf(clusterId: string): string {
  return `witan-${clusterId.slice(0, 16)}`;
}
