/**
 * The three owners of one cluster, who use the real client. Two of them present their newest floor.
 * The third has not looked at the cluster since its first manifest.
 */
import { createHash, createPublicKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { parseReferenceValues } from '@witan/attestation';
import {
  ClientError,
  createClient,
  prepareSecrets,
  type Client,
  type Expectations,
  type SettledDeployment,
  type ShareSubmission,
} from '@witan/client';
import { epoch, Secret, sha256Hex, utf8, type ClusterId } from '@witan/core';
import {
  encodeShare,
  nodeCrypto,
  openShare,
  publicKeyPemOf,
  ShareCollector,
  signP256,
  spkiFingerprint,
  spkiOf,
} from '@witan/keys';
import {
  approvalBytes,
  parseManifest,
  rotationBytes,
  type Approval,
  type Floor,
  type RotationStep,
  type ValidatedManifest,
} from '@witan/manifest';
import { buildOf, type BuildName } from './builds.ts';
import { runAs, type Actor } from './time.ts';
import { namesOf, Stuck, type Guest, type World } from './world.ts';

/** Any two of three owners open the seed. */
const THRESHOLD = 2;
const KEYS: readonly KeyObject[] = Array.from(
  { length: 6 },
  () => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey,
);
const WRITE_MS = 20_000;
const SHARE_MS = 1_500;
const POLL_MS = 200;
const KEPT_MS = 1_000;

/** Waits for a call that the cluster or the client may refuse. @returns why it was refused */
export async function refusalOf(call: Promise<unknown>): Promise<string | undefined> {
  try {
    await call;
    return undefined;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return `${error.code} ${JSON.stringify(error.fields)}`;
  }
}

export class Owners implements Actor {
  readonly name: string;
  isAlive = true;
  /** The newest seed, which owners never see; for the checker to be checked. */
  seed: Uint8Array = new Uint8Array(0);
  readonly #world: World;
  readonly #keys: readonly KeyObject[];
  #builds: readonly BuildName[] = [];
  #known: Expectations = {};
  #firstFloor: Floor | undefined;
  #shares: readonly Secret[] = [];
  #resharing = 0;
  #imports = 0;

  constructor(world: World, name: 'the owners' | 'the stranger') {
    this.#world = world;
    this.name = name;
    this.#keys = name === 'the owners' ? KEYS.slice(0, 3) : KEYS.slice(3);
  }

  get clusterId(): ClusterId | undefined {
    return this.#known.clusterId;
  }

  /** Sets a manifest that lists these builds. Others are not retired before `retireAllBut`. */
  async list(builds: readonly BuildName[], at: readonly Guest[]): Promise<void> {
    this.#world.say(this.name, `list ${builds.join(', ')}`);
    this.#builds = [...new Set([...this.#builds, ...builds])];
    await this.#use(at, WRITE_MS, async (client) => {
      const { clusterId, transitionHash: previousTransition } = await client.getDeployment();
      this.#accept(clusterId, this.#builds);
      const manifest = this.#manifestOf(builds);
      const subject = { clusterId, previousTransition, manifestDigest: manifest.digest };
      const approvals = this.#approve(approvalBytes(subject));
      await client.setManifest({ clusterId, previousTransition, manifest, approvals });
    });
    await this.look(at);
  }

  /**
   * Waits for the floor keeper, as `witan set` does. If the command would exit with code 0, the
   * builds that the manifest no longer lists are retired from now on.
   *
   * @returns whether they are
   */
  async retireAllBut(builds: readonly BuildName[], at: readonly Guest[]): Promise<boolean> {
    const { kind } = await this.#use(at, WRITE_MS, (client) => client.waitUntilKept(KEPT_MS));
    if (kind === 'not-kept' || this.clusterId === undefined) return false;
    this.#accept(this.clusterId, builds);
    return true;
  }

  /** Takes the next step of a rotation of the seed. */
  async rotateSeed(step: 'prepare' | 'activate', at: readonly Guest[]): Promise<void> {
    this.#world.say(this.name, `rotate seed ${step}`);
    await this.#use(at, WRITE_MS, async (client) => {
      if (step === 'prepare') return await this.#rotate(client, { target: 'seed', step });
      for (let waitedMs = 0; waitedMs < WRITE_MS; waitedMs += POLL_MS) {
        const { commitment, slotsLeft } = (await client.getRotations()).seed;
        if (commitment !== undefined && slotsLeft.length === 0) {
          const activate = { target: 'seed', step, commitment: sha256Hex(commitment) } as const;
          return await this.#rotate(client, activate);
        }
        await this.#world.time.sleep(POLL_MS);
      }
      throw new Stuck('the next seed does not reach every member');
    });
    await this.look(at);
  }

  /** Runs `witan cluster confirm`, if the cluster asks for it. @throws ClientError */
  async confirm(at: readonly Guest[], timeoutMs: number = WRITE_MS): Promise<void> {
    await this.#use(at, timeoutMs, async (client) => {
      const deployment = await client.getDeployment();
      if (deployment.kind !== 'settled' || deployment.unconfirmed !== true) return;
      if (deployment.recovery === undefined) return;
      this.#world.say(this.name, 'confirm the recovery');
      await this.#rotate(client, { target: 'confirm', recovery: deployment.recovery.hash });
    });
  }

  /** Reads the deployment, which raises the floor, and opens new shares. */
  async look(at: readonly Guest[]): Promise<void> {
    await this.#use(at, WRITE_MS, async (client) => {
      const deployment = await client.getDeployment();
      if (deployment.kind === 'settled') await this.#openShares(deployment);
      this.#known = client.known;
      this.#firstFloor ??= client.known.floor;
    });
  }

  /**
   * One owner runs `witan recover` at whatever processes the host leads the connections to.
   *
   * @param next the builds of a manifest that the cluster is to open with
   */
  async handIn(owner: number, at: readonly Guest[], next?: readonly BuildName[]): Promise<void> {
    const floor = owner < THRESHOLD ? this.#known.floor : this.#firstFloor;
    const submission = {
      share: this.#shares[owner] ?? new Secret(new Uint8Array(0)),
      floor,
      acceptMissing: [],
      toAllEndpoints: true,
      ...(next && { nextManifest: this.#approveNext(next) }),
    };
    const outcome = await refusalOf(this.#use(at, SHARE_MS, (one) => one.submitShare(submission)));
    this.#world.say(this.name, `share ${owner + 1} at ${namesOf(at)}: ${outcome ?? 'accepted'}`);
  }

  /**
   * Imports a new secret at whatever process the host leads the connection to.
   *
   * @returns the value, if the cluster has stored it
   */
  async importSecret(at: Guest): Promise<Uint8Array | undefined> {
    const { floor: mark } = this.#known;
    if (mark === undefined) throw new Error('there is no cluster to import into');
    this.#imports += 1;
    const name = `secret-${this.#imports}`;
    const [value, salt] = [createHash('sha256').update(name).digest(), new Uint8Array(32)];
    this.#world.holders.imported(mark.clusterId, value);
    const request = prepareSecrets({ secrets: [], mark }, new Map([[name, value]]), salt);
    const approved = { ...request, approvals: this.#approve(request.signedBytes) };
    const outcome = await refusalOf(
      this.#use([at], SHARE_MS, (one) => one.changeSecrets(approved)),
    );
    this.#world.say(this.name, `import at ${at.name}: ${outcome ?? 'accepted'}`);
    return outcome === undefined ? value : undefined;
  }

  /** Enough owners hand in their shares at one process. */
  async recover(at: Guest): Promise<void> {
    for (let owner = 0; owner < THRESHOLD; owner += 1) await this.handIn(owner, [at]);
  }

  #approveNext(builds: readonly BuildName[]): NonNullable<ShareSubmission['nextManifest']> {
    if (this.#known.floor === undefined) throw new Error('there is no manifest to follow');
    const { clusterId, transitionHash: previousTransition } = this.#known.floor;
    this.#accept(clusterId, [...new Set([...this.#builds, ...builds])]);
    const { bytes, digest: manifestDigest } = this.#manifestOf(builds);
    const content = approvalBytes({ clusterId, previousTransition, manifestDigest });
    return { manifest: bytes, approvals: this.#approve(content) };
  }

  async #rotate(client: Client, step: RotationStep): Promise<void> {
    const now = await client.getRotations();
    const { clusterId, transitionHash: previousTransition, records } = now;
    const change = { clusterId, previousTransition, number: records.length, step };
    const approvals = this.#approve(rotationBytes({ ...change, epoch: epoch(now.epoch) }));
    await client.rotate({ ...change, approvals });
  }

  #accept(clusterId: ClusterId, builds: readonly BuildName[]): void {
    this.#builds = builds;
    this.#world.holders.accept(clusterId, this.name, builds);
    if (this.name === 'the owners') this.#world.provider.accepted = builds;
  }

  async #openShares({ recoveryHeader: header, clusterId }: SettledDeployment): Promise<void> {
    if (header === undefined || header.resharing === this.#resharing) return;
    this.#resharing = header.resharing;
    const collector = new ShareCollector(header);
    const shares: Secret[] = [];
    for (const key of this.#keys) {
      const dealt = header.shares.find(({ owner }) => owner === spkiFingerprint(spkiOf(key)));
      const share = await openShare(dealt?.jwe ?? '', key);
      this.#world.holders.dealt(clusterId, `share ${shares.length + 1}`, share.value.expose());
      shares.push(encodeShare(share));
    }
    this.#shares = shares;
    for (const share of shares.slice(0, THRESHOLD)) collector.add(share);
    this.seed = collector.open().expose();
  }

  #use<Value>(
    at: readonly Guest[],
    timeoutMs: number,
    body: (client: Client) => Promise<Value>,
  ): Promise<Value> {
    return runAs(this, async () => {
      const client = createClient({
        endpoints: at.map(({ endpoint }) => endpoint),
        coordinators: this.#builds.map((name) => parseReferenceValues(this.#valuesOf(name), name)),
        expected: this.#known,
        timeoutMs,
      });
      try {
        return await body(client);
      } finally {
        client.close();
      }
    });
  }

  #valuesOf(name: BuildName): object {
    return buildOf(name, this.#world.setup).referenceValues;
  }

  #manifestOf(builds: readonly BuildName[]): ValidatedManifest {
    const document = {
      apiVersion: 'witan.dev/v1',
      coordinators: builds.map((name) => this.#valuesOf(name)),
      workloads: {},
      owners: this.#keys.map((key, index) => ({
        name: `owner-${index + 1}`,
        publicKey: publicKeyPemOf(createPublicKey(key)),
        roles: index === 0 ? ['update', 'recovery'] : ['recovery'],
      })),
      updateThreshold: 1,
      recoveryThreshold: THRESHOLD,
    };
    const bytes = utf8(JSON.stringify(document));
    return parseManifest(bytes, { parseReferenceValues, crypto: nodeCrypto });
  }

  #approve(content: Uint8Array): readonly Approval[] {
    return this.#keys.slice(0, 1).map((key) => ({
      ownerFingerprint: spkiFingerprint(spkiOf(key)),
      signature: signP256(key, content),
    }));
  }
}
