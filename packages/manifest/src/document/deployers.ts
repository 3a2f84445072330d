/** The manifest's `deployers`: keys that may release one application each. */
import { sha256Hex, toHex, type Crypto, type JsonField, type Slices } from '@witan/core';
import { DEPLOY_KEYS_MAX, DEPLOYED_APPLICATIONS_MAX } from '../limits.ts';
import { readDistinct } from './field.ts';
import { isLabel, readLabel } from './names.ts';
import { decodeOwnerKey } from './public-key.ts';
import type { Deployers, ManifestContent, Owner } from './types.ts';

/** One deploy key, with the entry of its application. */
export interface Deployer extends Deployers {
  readonly application: string;
  readonly key: Owner;
}

/** @throws ManifestError */
export function* parseDeployers(
  section: JsonField | undefined,
  owners: readonly Owner[],
  crypto: Crypto,
): Slices<ReadonlyMap<string, Deployers>> {
  if (section !== undefined && !owners.some(({ roles }) => roles.includes('update')))
    throw section.invalid('nothing where no owner may update');
  // A signature has to identify the rights that it uses.
  const taken = new Set(owners.map(({ fingerprint }) => fingerprint));
  const readKey = (item: JsonField): Owner => {
    const object = item.object(['name', 'publicKey']);
    const { kind: keyKind, der: publicKey } = decodeOwnerKey(object.required('publicKey'));
    const fingerprint = sha256Hex(toHex(crypto.hash('sha256', publicKey)));
    if (taken.has(fingerprint))
      throw item.invalid('a key that no owner and no other deployer has', fingerprint);
    taken.add(fingerprint);
    return { name: readLabel(object.required('name')), keyKind, publicKey, fingerprint, roles: [] };
  };
  const deployers = new Map<string, Deployers>();
  for (const [name, entry] of section?.object().entries(DEPLOYED_APPLICATIONS_MAX) ?? []) {
    if (!isLabel(name)) throw entry.invalid('a DNS label as the name', name);
    const object = entry.object(['keys', 'threshold', 'paused']);
    const list = object.required('keys');
    const keys = readDistinct(list, [1, DEPLOY_KEYS_MAX], readKey, (key) => key.name);
    const threshold = object.required('threshold').integer(1, keys.length);
    deployers.set(name, { keys, threshold, paused: object.field('paused', false).boolean() });
    yield;
  }
  return deployers;
}

/** Looks up a deploy key by its fingerprint. */
export function deployerOf(
  manifest: Pick<ManifestContent, 'deployers'> | undefined,
  fingerprint: string | undefined,
): Deployer | undefined {
  for (const [application, entry] of manifest?.deployers ?? []) {
    const key = entry.keys.find((one) => one.fingerprint === fingerprint);
    if (key !== undefined) return { ...entry, application, key };
  }
  return undefined;
}

/** The imported secrets that an application's workloads list, and those that all others list. */
export function listedSecrets(
  { workloads }: Pick<ManifestContent, 'workloads'>,
  application: string,
): { readonly own: ReadonlySet<string>; readonly others: ReadonlySet<string> } {
  const [own, others] = [new Set<string>(), new Set<string>()];
  for (const one of workloads.values()) {
    for (const name of [...one.importedSecrets, ...one.brokerSecrets])
      (one.application === application ? own : others).add(name);
  }
  return { own, others };
}

/** The imported secrets that an application lists, and no other workload does. */
export function exclusiveSecrets(
  manifest: Pick<ManifestContent, 'workloads'>,
  application: string,
): Set<string> {
  const { own, others } = listedSecrets(manifest, application);
  return new Set([...own].filter((name) => !others.has(name)));
}
