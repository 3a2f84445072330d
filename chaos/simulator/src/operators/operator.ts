/** An operator with the real client and a floor. All operators use one owner's key. */
import { createPublicKey, generateKeyPairSync } from 'node:crypto';
import { parseReferenceValues } from '@witan/attestation';
import { createClient, prepareSecrets, type Client, type Expectations } from '@witan/client';
import { epoch, slotName, utf8, type Secret } from '@witan/core';
import {
  encodeShare,
  nodeCrypto,
  openShare,
  publicKeyPemOf,
  signP256,
  spkiFingerprint,
  spkiOf,
} from '@witan/keys';
import {
  approvalBytes,
  parseManifest,
  slotChangeBytes,
  type Approval,
  type ValidatedManifest,
} from '@witan/manifest';
import { runAs, type Actor } from '../custody/time.ts';
import { Stuck } from '../custody/world.ts';
import type { Accepted, Model, State } from './model.ts';
import { buildAt, SLOTS, tcbAt, VERSIONS, type Replica } from './site.ts';

const KEY = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
const CALL_MS = 10_000;
/** What each manifest that was built accepts, by digest. */
const accepted = new Map<string, Accepted>();

function approve(content: Uint8Array): readonly Approval[] {
  return [{ ownerFingerprint: spkiFingerprint(spkiOf(KEY)), signature: signP256(KEY, content) }];
}

function manifestOf({ versions, minimum }: Accepted): ValidatedManifest {
  const publicKey = publicKeyPemOf(createPublicKey(KEY));
  const document = {
    apiVersion: 'witan.dev/v1',
    coordinators: versions.map((at) => ({
      ...buildAt(at).referenceValues,
      minimumTcb: tcbAt(minimum),
    })),
    workloads: {},
    owners: [{ name: 'owner', publicKey, roles: ['update', 'recovery'] }],
    updateThreshold: 1,
    recoveryThreshold: 1,
  };
  const bytes = utf8(JSON.stringify(document));
  const manifest = parseManifest(bytes, { parseReferenceValues, crypto: nodeCrypto });
  accepted.set(manifest.digest, { versions, minimum });
  return manifest;
}

/** Somebody who calls the cluster. */
export class Operator implements Actor {
  readonly name: string;
  isAlive = true;
  known: Expectations = {};

  constructor(name: string) {
    this.name = name;
  }

  /** Runs `body` with a client that starts from this operator's floor, and raises it. */
  use<Value>(at: readonly Replica[], body: (client: Client) => Promise<Value>): Promise<Value> {
    return runAs(this, async () => {
      const client = createClient({
        endpoints: at.map(({ guest }) => guest.endpoint),
        coordinators: VERSIONS.map((name, version) =>
          parseReferenceValues(buildAt(version).referenceValues, name),
        ),
        expected: this.known,
        timeoutMs: CALL_MS,
      });
      try {
        return await body(client);
      } finally {
        this.known = client.known;
        client.close();
      }
    });
  }
}

/** Sets a manifest. */
export async function setManifest(client: Client, model: Model, next: Accepted): Promise<void> {
  const { clusterId, transitionHash: previousTransition } = await client.getDeployment();
  const manifest = manifestOf(next);
  const subject = { clusterId, previousTransition, manifestDigest: manifest.digest };
  const approvals = approve(approvalBytes(subject));
  const { mark } = await client.setManifest({ clusterId, previousTransition, manifest, approvals });
  model.acknowledge('manifest', next, mark.generation);
}

/** Changes the number of slots, without waiting for members to join or leave. */
export async function setSlots(client: Client, model: Model, count: number): Promise<void> {
  await client.getDeployment();
  const now = await client.getMembers();
  if (now.slots.length === count) return;
  const { clusterId, transitionHash: previousTransition } = now;
  const place = { clusterId, previousTransition, number: now.slotChanges.length };
  const [from, to] = [now.slots.map(slotName), SLOTS.slice(0, count).map(slotName)];
  const approvals = approve(slotChangeBytes({ ...place, epoch: epoch(now.epoch), from, to }));
  await client.changeSlots({ ...place, slots: to, approvals });
  model.acknowledge('slots', count, place.number);
}

/** Imports the next version of the secret. */
export async function setSecret(client: Client, model: Model): Promise<void> {
  await client.getDeployment();
  const list = await client.listSecrets();
  const version = (list.secrets[0]?.version ?? 0) + 1;
  const request = prepareSecrets(list, new Map([['secret', utf8(`value ${version}`)]]));
  await client.changeSecrets({ ...request, approvals: approve(request.signedBytes) });
  model.acknowledge('secret', version, version);
}

/** The state as the cluster reports it. */
export async function observe(client: Client): Promise<State> {
  const deployment = await client.getDeployment();
  const manifest = deployment.kind === 'settled' && accepted.get(deployment.manifest.digest);
  if (manifest === false || manifest === undefined) throw new Stuck('the manifest is unknown');
  const { secrets } = await client.listSecrets();
  const { slots } = await client.getMembers();
  return { manifest, slots: slots.length, secret: secrets[0]?.version ?? 0 };
}

/** Downloads and decrypts the owner's recovery share. */
export async function fetchShare(client: Client): Promise<Secret> {
  const deployment = await client.getDeployment();
  const header = deployment.kind === 'settled' ? deployment.recoveryHeader : undefined;
  return encodeShare(await openShare(header?.shares[0]?.jwe ?? '', KEY));
}
