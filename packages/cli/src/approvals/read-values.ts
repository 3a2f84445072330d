/** Reads what the Coordinators keep for applications: documents, and held values. */
import type { Candidate, Client, SettledDeployment, SignedRequest } from '@witan/client';
import type { Sha256Hex } from '@witan/core';
import { VALUES_PER_READ_MAX, deployerOf, type ValueRef } from '@witan/manifest';
import { readChange } from './change.ts';
import { sendEach } from './one-by-one.ts';
import { approveWith, ownersOf, type OwnerKey } from '../checks/owner-keys.ts';
import type { CommandContext } from '../context.ts';
import { CliError, missingOption } from '../errors.ts';
import type { Signer } from '../owner-keys/signer.ts';
import { allowingForSkew } from '../checks/clocks.ts';

export type { ValueRef };

/** A cluster, and the owners' keys that this command has. */
export interface Reader {
  readonly context: CommandContext;
  readonly client: Client;
  readonly deployment: SettledDeployment;
  readonly signers: readonly Signer[];
}

type Keys = readonly [OwnerKey, ...OwnerKey[]];

/** How long a proposed read waits for the other owners. */
const PROPOSAL_SECONDS = 24 * 3600;

/**
 * Fetches documents of the active manifest or of pending proposals, with the key of any one owner.
 *
 * @returns those that the cluster has
 */
export async function fetchDocuments(
  reader: Reader,
  digests: readonly Sha256Hex[],
): Promise<ReadonlyMap<Sha256Hex, Uint8Array>> {
  if (digests.length === 0) return new Map();
  const [key = updateKeys(reader)[0]] = reader.signers.flatMap((signer) =>
    reader.deployment.manifest.owners
      .filter(({ fingerprint }) => fingerprint === signer.fingerprint)
      .map((owner) => ({ ...owner, signer })),
  );
  return await reader.client.getDocuments(signedBy(reader, [key]), digests);
}

/**
 * Reads values with the update threshold, or with fewer keys after other owners have approved that.
 *
 * @returns undefined without that approval, unless `propose` asks for it
 * @throws CliError CLI_APPROVALS_PENDING; ClientError, also if a value does not exist
 */
export async function readValues(
  reader: Reader,
  refs: readonly ValueRef[],
  { propose }: { readonly propose: boolean },
): Promise<readonly Uint8Array[] | undefined> {
  const deployer = deployerOf(reader.deployment.manifest, reader.signers[0]?.fingerprint);
  if (deployer !== undefined && refs.length > 0) {
    if (!propose) return undefined;
    const fields = { values: refs.map(({ name }) => name).join(', ') };
    const message = 'a deploy key cannot read values; supply them, or have the owners run this';
    throw new CliError('CLI_OWNERS_NEEDED', message, { fields });
  }
  const values: Uint8Array[] = [];
  while (values.length < refs.length) {
    const keys = updateKeys(reader);
    const batch = refs.slice(values.length, values.length + VALUES_PER_READ_MAX);
    const result = await reader.client.readValues(signedBy(reader, keys), batch);
    if (result.kind === 'values') values.push(...result.values);
    else if (propose) await proposeRead(reader, keys, batch, result.number);
    else return undefined;
  }
  return values;
}

/** Returns only if these keys complete the approvals. */
async function proposeRead(
  { context, client, deployment: known }: Reader,
  keys: Keys,
  values: readonly ValueRef[],
  number: number,
): Promise<void> {
  // The calling command may have updated the manifest since it connected.
  const latest = await client.getDeployment();
  const action = { kind: 'read', reader: keys[0].fingerprint, number, values } as const;
  const change = readChange(latest.kind === 'settled' ? latest : known, action);
  const approvals = await approveWith(
    keys,
    change.content,
    allowingForSkew(context, PROPOSAL_SECONDS),
  );
  const { inEffect, count, needed, proposal } = await sendEach(client, change, approvals);
  if (inEffect) return;
  context.printer.note(`${change.note}Approved by ${count} of ${needed} owners.\n`);
  const message = 'other owners must approve reading these values; rerun the command afterwards';
  const command = `witan approve --proposal ${proposal} --owner-key KEY`;
  throw new CliError('CLI_APPROVALS_PENDING', message, { fields: { proposal, command } });
}

/** Whether each value equals its candidate. One that does not exist equals nothing. */
export async function compareValues(
  reader: Reader,
  candidates: readonly Candidate[],
): Promise<readonly boolean[]> {
  const equal: boolean[] = [];
  for (let at = 0; at < candidates.length; at += VALUES_PER_READ_MAX) {
    const batch = candidates.slice(at, at + VALUES_PER_READ_MAX);
    equal.push(...(await reader.client.compareValues(signedBy(reader, updateKeys(reader)), batch)));
  }
  return equal;
}

/** @throws CliError CLI_KEY_NOT_AN_OWNER, CLI_USAGE */
function updateKeys({ signers, deployment }: Reader): Keys {
  const [first, ...others] = ownersOf(signers, deployment.manifest, {
    othersFollow: true,
    deployers: true,
  });
  if (first !== undefined) return [first, ...others];
  throw missingOption({ option: '--owner-key', expected: 'the private key of an owner' });
}

function signedBy({ deployment: { clusterId } }: Reader, keys: Keys): SignedRequest {
  return { clusterId, sign: (content) => approveWith(keys, content) };
}
