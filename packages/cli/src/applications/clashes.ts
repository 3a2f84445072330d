/** Keeps an application from taking over the names, secrets and volumes of another one. */
import { ipAddressKey, type ValidatedManifest, type Workload } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { contentsOf, initdataIn, ownerText, type Part, type WorkloadJson } from './parts.ts';

/** The exceptions that an owner has asked for. */
export interface ClashOptions {
  /** Takes over workloads that belong to no application, or to one that was removed. */
  readonly adopt?: boolean | undefined;
  /** Secrets that other applications may use too: names, or `NAMESPACE/SECRET` for all its keys. */
  readonly shareSecret?: readonly string[] | undefined;
}

/** Something that identifies a workload's pods, or that only they should know. */
interface Claim {
  readonly kind: 'DNS name' | 'IP address' | 'shared secret' | 'imported secret';
  readonly name: string;
  readonly workload: Workload;
}

const RENAME = 'give the workload another name with the annotation witan.dev/workload';
/** How to take over a workload on purpose. */
export const ADOPT: string = `${RENAME}, or pass --adopt to take over its secrets and volumes`;
const SHARE = 'use another secret, or pass --share-secret NAME if both applications need it';
const NEXT_STEPS: Readonly<Record<Claim['kind'], string>> = {
  'DNS name': 'rename the Service, or change the annotation witan.dev/dns-names',
  'IP address': 'change the annotation witan.dev/dns-names',
  'shared secret': SHARE,
  'imported secret': SHARE,
};

/** @param what such as `workload web` @param holder the application that has it */
export function clash(what: string, holder: string | undefined, nextStep: string): CliError {
  const fields = { found: `${what}, which belongs to ${ownerText(holder)}`, nextStep };
  return new CliError('CLI_APPLICATION_CLASH', { fields });
}

/**
 * Derived secrets, transit keys and volumes belong to a workload's name. A workload of no
 * application is adopted without `adopt` only if its pods are the very same.
 *
 * @throws CliError CLI_APPLICATION_CLASH
 */
export function refuseTakenNames(
  active: ValidatedManifest,
  application: string | undefined,
  part: Part,
  { adopt = false }: ClashOptions,
): void {
  const { workloads, services } = contentsOf(active);
  for (const [name, now] of part.workloads) {
    const other = workloads.get(name);
    if (other === undefined || other.application === application) continue;
    if (other.application !== undefined) throw clash(`workload ${name}`, other.application, RENAME);
    if (!adopt && !isSamePod(now, other)) throw clash(`workload ${name}`, undefined, ADOPT);
  }
  for (const name of part.services.keys()) {
    const other = services.get(name);
    if (other === undefined || other.application === application) continue;
    const targets = active.mesh?.services.get(name)?.ports.flatMap((port) => port.targets) ?? [];
    const isAdopted = targets.every((target) => part.workloads.has(target.name));
    if (other.application === undefined && isAdopted) continue;
    throw clash(`Service ${name}`, other.application, 'rename the Service');
  }
}

function isSamePod(now: WorkloadJson, before: WorkloadJson): boolean {
  return before.referenceValues.map(initdataIn).includes(initdataIn(now.referenceValues[0]));
}

/**
 * Checks only what the application did not have before, so that an exception is needed once.
 *
 * @throws CliError CLI_APPLICATION_CLASH
 */
export function refuseTakenClaims(
  active: ValidatedManifest,
  merged: ValidatedManifest,
  application: string | undefined,
  { shareSecret = [] }: ClashOptions,
): void {
  const isShared = ({ kind, name }: Claim): boolean =>
    kind.endsWith('secret') && shareSecret.some((one) => `${name}/`.startsWith(`${one}/`));
  for (const [own, other] of newOverlaps(active, merged, application)) {
    if (isShared(own) || areInOtherNamespaces(own, other)) continue;
    const what = `${other.kind} ${other.name} of workload ${other.workload.name}`;
    throw clash(what, other.workload.application, NEXT_STEPS[own.kind]);
  }
}

/**
 * The overlaps with other applications that `refuseTakenClaims` has allowed.
 *
 * @param active whose overlaps are known already; undefined lists all
 */
export function adviceOnOverlaps(
  active: ValidatedManifest | undefined,
  merged: ValidatedManifest,
  application: string | undefined,
): readonly string[] {
  const lines = newOverlaps(active, merged, application).map(([own, { kind, name, workload }]) => {
    const both = `${own.workload.name} and ${workload.name} (${ownerText(workload.application)})`;
    if (kind !== 'DNS name') return `Workloads ${both} both receive the ${kind} ${name}.`;
    return (
      `The certificates of ${both} have the same short DNS name. TLS clients outside the mesh ` +
      'can tell them apart only by names that include the namespace.'
    );
  });
  return [...new Set(lines)];
}

function newOverlaps(
  active: ValidatedManifest | undefined,
  merged: ValidatedManifest,
  application: string | undefined,
): readonly (readonly [own: Claim, other: Claim])[] {
  const isOwn = (one: Workload | undefined): boolean =>
    one !== undefined && one.application === application;
  const keyOf = ({ kind, name }: Claim): string => `${kind} ${name}`;
  const formers = [...(active?.workloads.values() ?? [])].filter(
    (one) => isOwn(one) || isOwn(merged.workloads.get(one.name)),
  );
  const known = new Set(formers.flatMap(claimsOf).map(keyOf));
  const all = [...merged.workloads.values()];
  const added = all.filter(isOwn).flatMap(claimsOf);
  const others = all.filter((one) => !isOwn(one)).flatMap(claimsOf);
  const byGroup = Map.groupBy(others, groupOf);
  return added
    .filter((own) => !known.has(keyOf(own)))
    .flatMap((own) =>
      (byGroup.get(groupOf(own)) ?? [])
        .filter((other) => overlap(own.name, other.name) || overlap(other.name, own.name))
        .map((other) => [own, other] as const),
    );
}

function claimsOf(workload: Workload): readonly Claim[] {
  const { dnsNames, ordinals, ipAddresses, secrets, importedSecrets, brokerSecrets } = workload;
  const claims = (kind: Claim['kind'], names: readonly string[]): readonly Claim[] =>
    names.map((name) => ({ kind, name, workload }));
  const shared = secrets.filter(({ kind }) => kind === 'shared').map(({ name }) => name);
  return [
    ...claims('DNS name', [...dnsNames, ...ordinals.dnsNames]),
    ...claims(
      'IP address',
      ipAddresses.map((one) => ipAddressKey(one) ?? one),
    ),
    ...claims('shared secret', shared),
    ...claims('imported secret', [...importedSecrets, ...brokerSecrets]),
  ];
}

/** Claims can overlap only within a group. Wildcards and ordinals are in the first label. */
function groupOf({ kind, name }: Claim): string {
  return `${kind} ${kind === 'DNS name' ? name.replace(/^[^.]*/, '') : name}`;
}

/** Whether `pattern` stands for `name`, which is in the same group. */
function overlap(pattern: string, name: string): boolean {
  if (pattern === name || pattern.startsWith('*.')) return true;
  const [prefix = '', suffix] = pattern.split('{ordinal}');
  if (suffix === undefined || !name.startsWith(prefix) || !name.endsWith(suffix)) return false;
  return /^\d+$/.test(name.slice(prefix.length, name.length - suffix.length));
}

/** Kubernetes lets two namespaces have a Service of one name. Its full names are claims too. */
function areInOtherNamespaces(own: Claim, other: Claim): boolean {
  const isShortName = ({ kind, name, workload }: Claim): boolean =>
    kind === 'DNS name' &&
    claimsOf(workload).some(
      (one) =>
        one.name.startsWith(`${name}.`) && /^[^.]+\.svc$/.test(one.name.slice(name.length + 1)),
    );
  return isShortName(own) && isShortName(other);
}
