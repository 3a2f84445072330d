/** The workload's name in the manifest, and the names and lifetime of its certificates. */
import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import { textList } from '@witan/core';
import { isDnsName, isLabel, type Ordinals } from '@witan/manifest';
import { annotation, type Annotation } from '../../annotations.ts';
import { asText, invalid, type Located } from '../../fields.ts';
import { tooManyNames } from '../../mesh/certificate-names.ts';
import type { ConfidentialPod } from '../../objects/pods.ts';
import { NAMES_MAX, ordinalsOf } from '../../services.ts';
import type { Injector, PodDraft } from '../injector.ts';

/** Every run leaves a certificate behind, which the next upgrade puts on the CRL. */
const CRON_JOB_LIFETIME_SECONDS = 86_400;
const SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 };

/** Default: the object's name. */
export const WORKLOAD_NAME: Annotation<string> = annotation('witan.dev/workload', readLabel);
/** SANs, used instead of the Services' names. */
export const CERTIFICATE_NAMES: Annotation<readonly string[]> = annotation(
  'witan.dev/dns-names',
  readCertificateNames,
);
const LIFETIME = annotation('witan.dev/certificate-lifetime', readLifetime);

/** A workload's identity. */
export interface CertificateSummary {
  /** Name in the manifest. */
  readonly name: string;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  /** Undefined: the cluster's default. */
  readonly certificateLifetimeSeconds: number | undefined;
  /** Undefined unless the pods' ordinals are part of their identity. */
  readonly ordinals: Ordinals | undefined;
}

/** Without addresses in the annotation, it keeps those that owners added to the manifest. */
export const certificate: Injector<CertificateSummary> = {
  annotations: [WORKLOAD_NAME, CERTIFICATE_NAMES, LIFETIME],
  summarize(draft) {
    const name = draft.requested(WORKLOAD_NAME) ?? nameOfObject(draft.pod);
    return {
      name,
      ...dnsNamesOf(draft, name),
      ipAddresses: draft.requested(CERTIFICATE_NAMES)?.filter((one) => isIP(one) !== 0) ?? [],
      certificateLifetimeSeconds:
        draft.requested(LIFETIME) ??
        (draft.pod.object.kind === 'CronJob' ? CRON_JOB_LIFETIME_SECONDS : undefined),
    };
  },
  manifestFields: ({ dnsNames, ipAddresses, certificateLifetimeSeconds, ordinals }, former) => ({
    dnsNames,
    ipAddresses: ipAddresses.length > 0 ? ipAddresses : (former['ipAddresses'] ?? []),
    ...(certificateLifetimeSeconds !== undefined && { certificateLifetimeSeconds }),
    ...(ordinals && { ordinals }),
  }),
};

function dnsNamesOf(
  { pod, related, requested, measured, warnings }: PodDraft,
  workload: string,
): Pick<CertificateSummary, 'dnsNames' | 'ordinals'> {
  const hasOrdinals = measured.ordinals ?? measured.volumes?.ordinals ?? false;
  const ordinals = hasOrdinals ? ordinalsOf(pod) : undefined;
  const dnsNames = requested(CERTIFICATE_NAMES)?.filter((one) => isIP(one) === 0);
  if (dnsNames !== undefined)
    return { dnsNames, ordinals: ordinals && { ...ordinals, dnsNames: [] } };
  const names = related.namesOf(pod, ordinals !== undefined);
  if (names.length > NAMES_MAX) warnings.push(tooManyNames(names));
  return { dnsNames: names.length > 0 ? names.slice(0, NAMES_MAX) : [workload], ordinals };
}

/** Kubernetes allows dots and up to 253 characters in most names; a workload name is a label. */
function nameOfObject({ name, object }: ConfidentialPod): string {
  const label = name.replaceAll('.', '-');
  const hash = (): string => createHash('sha256').update(name).digest('hex').slice(0, 8);
  const short = label.length > 63 ? `${label.slice(0, 54)}-${hash()}` : label;
  if (isLabel(short)) return short;
  const located = { value: name, path: `${object.top.path} metadata.name` };
  throw invalid(located, `a DNS name, or a workload name in ${WORKLOAD_NAME.key}`);
}

/** Reads host names, wildcards and IP addresses in the canonical form used in certificates. */
function readCertificateNames(located: Located): readonly string[] {
  const names = textList(asText(located)).map((text) => canonicalAddress(text) ?? text);
  const isSet = names.length > 0 && new Set(names).size === names.length;
  if (isSet && names.every((name) => isIP(name) !== 0 || isDnsName(name))) return names;
  const expected = 'different host names, wildcards such as *.orders.svc, or IP addresses';
  throw invalid(located, `${expected}, separated by commas`);
}

/** An IP address in RFC 5952 form; undefined if the string is not an address. */
function canonicalAddress(text: string): string | undefined {
  if (isIP(text) !== 6 || text.includes('%')) return isIP(text) === 4 ? text : undefined;
  return new URL(`http://[${text}]`).hostname.slice(1, -1);
}

function readLabel(located: Located): string {
  const text = asText(located);
  if (!isLabel(text)) {
    throw invalid(located, 'a DNS label (a-z, 0-9, "-", at most 63 characters)');
  }
  return text;
}

function readLifetime(located: Located): number {
  const match = /^([1-9][0-9]{0,8})([smhd])$/.exec(asText(located));
  const seconds = Number(match?.[1]) * (SECONDS[match?.[2] ?? ''] ?? Number.NaN);
  if (Number.isNaN(seconds)) throw invalid(located, 'a number with s, m, h or d, for example 24h');
  return seconds;
}
