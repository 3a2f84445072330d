/** Keeps an application from taking over the names, secrets and volumes of another one. */
import {
  areInOtherNamespaces,
  newOverlaps,
  type ValidatedManifest,
  type WorkloadClaim,
} from '@witan/manifest';
import { CliError } from '../errors.ts';
import { contentsOf, initdataIn, ownerText, type Part, type WorkloadJson } from './parts.ts';

/** The exceptions that an owner has asked for. */
export interface ClashOptions {
  /** Takes over workloads that belong to no application, or to one that was removed. */
  readonly adopt?: boolean | undefined;
  /** Secrets that other applications may use too: names, or `NAMESPACE/SECRET` for all its keys. */
  readonly shareSecret?: readonly string[] | undefined;
}

const RENAME = 'give the workload another name with the annotation witan.dev/workload';
/** How to take over a workload on purpose. */
export const ADOPT: string = `${RENAME}, or pass --adopt to take over its secrets and volumes`;
const SHARE = 'use another secret, or pass --share-secret NAME if both applications need it';
const NEXT_STEPS: Readonly<Record<WorkloadClaim['kind'], string>> = {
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
  const isShared = ({ kind, name }: WorkloadClaim): boolean =>
    kind.endsWith('secret') && shareSecret.some((one) => `${name}/`.startsWith(`${one}/`));
  for (const [own, other] of newOverlaps(active, merged, application)) {
    if (isShared(own) || areInOtherNamespaces(own, other)) continue;
    const what = `${other.kind} ${other.name} of workload ${other.workload.name}`;
    throw clash(what, other.workload.application, NEXT_STEPS[own.kind]);
  }
}

/**
 * The overlaps with other applications in a manifest, which owners may have written by hand.
 *
 * @param active whose overlaps are known already; undefined lists all
 */
export function adviceOnOverlaps(
  active: ValidatedManifest | undefined,
  merged: ValidatedManifest,
  application: string | undefined,
): readonly string[] {
  const lines = newOverlaps(active, merged, application).map(([own, other]) => {
    const { kind, name, workload } = other;
    const both = `${own.workload.name} and ${workload.name} (${ownerText(workload.application)})`;
    if (kind !== 'DNS name') return `Workloads ${both} both receive the ${kind} ${name}.`;
    if (!areInOtherNamespaces(own, other)) {
      return (
        `Warning: the certificates of ${both} are both valid for ${name}. TLS clients outside ` +
        'the mesh cannot tell them apart by that name.'
      );
    }
    return (
      `The certificates of ${both} have the same short DNS name. TLS clients outside the mesh ` +
      'can tell them apart only by names that include the namespace.'
    );
  });
  return [...new Set(lines)];
}
