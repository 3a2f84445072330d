/** A cluster with thousands of manifests, made without asking its replicas for each. */
import { epoch, generation, unixMillis } from '@witan/core';
import { signP256 } from '@witan/keys';
import { nextTransition, transitionBytes } from '@witan/manifest';
import { makeOwner, type Owner, type Fixture } from './fixture.ts';

export class LongHistory {
  readonly #fixture: Fixture;
  readonly #owners: readonly Owner[];
  /** More than half of the owners approve. */
  readonly #needed: number;

  constructor(fixture: Fixture, owners: number) {
    this.#fixture = fixture;
    this.#owners = Array.from({ length: owners }, (_, at) => makeOwner(`owner-${at}`));
    this.#needed = Math.floor(owners / 2) + 1;
  }

  /** The owners who approve each manifest. */
  get signers(): readonly Owner[] {
    return this.#owners.slice(0, this.#needed);
  }

  /** Sets the first manifest as an owner's client does, which makes the certificates as well. */
  async begin(fields: object = {}): Promise<void> {
    const fixture = this.#fixture;
    const owners = this.#owners.map(({ name, pair }) => ({
      name,
      publicKey: pair.publicKeyPem,
      roles: ['update'],
    }));
    const manifest = fixture.manifest({ ...fields, owners, updateThreshold: this.#needed });
    const client = fixture.client();
    const { clusterId, transitionHash: previousTransition } = await client.getDeployment();
    const approvals = this.#owners.map((one) =>
      fixture.approve(clusterId, previousTransition, manifest, one),
    );
    await client.setManifest({ clusterId, previousTransition, manifest, approvals });
    client.close();
  }

  /** Sets the manifest in force again and again, with as many approvals as it takes. */
  grow(count: number): void {
    const { cluster } = this.#fixture;
    const { manifest, clusterId, historyKey } = cluster;
    if (manifest === undefined) throw new Error('the first manifest is set');
    const owners = this.signers;
    for (let added = 0; added < count; added += 1) {
      const previous = cluster.head;
      const transition = nextTransition({
        clusterId,
        epoch: epoch(cluster.epoch),
        previousGeneration: generation(cluster.transitions.length),
        previous,
        manifestDigest: manifest.digest,
        approvals: owners.map((one) => this.#fixture.approve(clusterId, previous, manifest, one)),
        timeMs: unixMillis(Date.now()),
      });
      const signature = signP256(historyKey, transitionBytes(transition));
      cluster.transitions.push({ transition, signature });
      cluster.manifests.push(manifest);
      cluster.index += 1;
    }
  }
}
