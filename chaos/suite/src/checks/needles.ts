/**
 * What no host may ever see: the cluster's seed, the keys and secrets that derive from it, imported
 * secrets, and the owner's share. The suite plays the owner, so it can search for them.
 */
import { createHash, X509Certificate, type KeyObject } from 'node:crypto';
import type { Client, SettledDeployment } from '@witan/client';
import { generation, toBase64, toHex, type Sha256Hex } from '@witan/core';
import {
  deriveHistorySigningKey,
  deriveMeshCaKey,
  deriveRootCaKey,
  deriveSecret,
  encodeShare,
  openShare,
  ShareCollector,
  type Seed,
} from '@witan/keys';
import { IMPORTED_NAME, importedValue } from '../work/imported.ts';
import { fingerprintOf } from '../work/owners.ts';

/** Bytes that must not be found, in every form in which they might be written. */
export interface Needle {
  readonly name: string;
  readonly forms: readonly Buffer[];
}

/** So many bytes tell a secret from everything else, and are found where it was cut off. */
const TELLING_BYTES = 18;

/** @throws KeysError where the owner's share alone does not open the seed */
export async function secretsOf(
  client: Client,
  owner: KeyObject,
): Promise<readonly Needle[] | undefined> {
  const deployment = await client.getDeployment();
  if (deployment.kind !== 'settled' || deployment.recoveryHeader === undefined) return undefined;
  const { recoveryHeader } = deployment;
  const own = fingerprintOf(owner);
  const dealt = recoveryHeader.shares.find((share) => share.owner === own);
  if (dealt === undefined || recoveryHeader.threshold > 1) return undefined;
  const share = await openShare(dealt.jwe, owner);
  const collector = new ShareCollector(recoveryHeader);
  collector.add(encodeShare(share));
  return [
    needleOf("the owner's share", share.value.expose()),
    ...derivedFrom(collector.open(), deployment, (await client.getHistory()).history.hashes),
    ...(await importedBy(client, owner)),
  ];
}

/** A plain hash counts as a leak, because the host could test guesses against it. */
async function importedBy(client: Client, owner: KeyObject): Promise<readonly Needle[]> {
  const { secrets } = await client.listSecrets();
  if (!secrets.some(({ name }) => name === IMPORTED_NAME)) return [];
  const value = importedValue(owner);
  return [
    needleOf('the imported secret', value),
    needleOf("the imported secret's hash", createHash('sha256').update(value).digest()),
  ];
}

function derivedFrom(
  seed: Seed,
  deployment: SettledDeployment,
  hashes: readonly Sha256Hex[],
): readonly Needle[] {
  const { clusterId, manifest, transitionHash } = deployment;
  // The CA's name has the generation that created it.
  const { subject } = new X509Certificate(deployment.meshCaCertificate);
  const [, number, start = ''] = /mesh CA (\d+) (\w+)/.exec(subject) ?? [];
  const transition = Object.values(hashes).find((one) => one.startsWith(start)) ?? transitionHash;
  const meshCa = deriveMeshCaKey(seed, clusterId, generation(Number(number)), transition);
  const secrets = [...manifest.workloads.values()].flatMap((workload) =>
    workload.secrets
      .filter(({ kind }) => kind === 'workload')
      .map(({ name, version }) => {
        const owner = { kind: 'workload', workload: workload.name } as const;
        const value = deriveSecret(seed, clusterId, owner, name, version);
        return needleOf(`the secret ${name} of ${workload.name}`, value.expose());
      }),
  );
  return [
    needleOf('the seed', seed.expose()),
    needleOf("the root's key", privatePartOf(deriveRootCaKey(seed, clusterId))),
    needleOf("the mesh CA's key", privatePartOf(meshCa)),
    needleOf('the history key', privatePartOf(deriveHistorySigningKey(seed, clusterId))),
    ...secrets,
  ];
}

function privatePartOf(key: KeyObject): Uint8Array {
  return Buffer.from(String(key.export({ format: 'jwk' }).d), 'base64url');
}

/** The bytes as they are, and as text: hex, decimal numbers, and base64 wherever it began. */
export function needleOf(name: string, whole: Uint8Array): Needle {
  const bytes = whole.subarray(0, TELLING_BYTES);
  const hex = toHex(bytes);
  const pairs = hex.match(/../g) ?? [];
  const texts = [
    hex,
    hex.toUpperCase(),
    pairs.join(' '),
    pairs.join(':'),
    bytes.join(','),
    bytes.join(', '),
    ...[0, 1, 2].flatMap(base64At(bytes)),
  ];
  const forms = [Buffer.from(bytes), ...new Set(texts)].map((form) => Buffer.from(form));
  return { name, forms };
}

/** Base64 of bytes that stand behind others: only whole characters of their own. */
function base64At(bytes: Uint8Array): (before: number) => readonly string[] {
  return (before) => {
    const text = toBase64(Buffer.concat([Buffer.alloc(before), bytes]));
    const first = Math.ceil((before * 8) / 6);
    const own = text.slice(first, Math.floor(((before + bytes.byteLength) * 8) / 6));
    return [own, own.replaceAll('+', '-').replaceAll('/', '_')];
  };
}
