/**
 * The key broker's TLS certificate. Guests do not attest the broker: they trust the root CA in
 * their measured initdata (I12). The root signs this process's key for the name in the manifest.
 */
import { createSecureContext, type SecureContext } from 'node:tls';
import {
  certificatePem,
  createIncarnationIdentity,
  deriveRootCaKey,
  issueKeyBrokerCertificate,
  loadCertificateAuthority,
} from '@witan/keys';
import type { Cluster } from '@witan/replica';
import { isSimulated } from '@witan/state-machine';
import { rootSeed } from '../commands/key-seeds.ts';
import { seedOf } from '../commands/seed-parts.ts';

/** Path length constraints let a guest follow at most this many root rotations. */
const CROSS_CERTIFICATES_MAX = 2;

export class BrokerCertificate {
  /** Not the key of attested channels. */
  readonly #identity = createIncarnationIdentity();
  #cached: { readonly key: string; readonly context: SecureContext } | undefined;

  /** @returns undefined unless this replica can serve, and the manifest has this name */
  contextFor(cluster: Cluster | undefined, dnsName: string): SecureContext | undefined {
    // A joining replica may hold the state of an old disk (I4).
    if (cluster?.isMember() !== true) return undefined;
    const { manifest, rootCertificate, rotations, head } = cluster.state.machine;
    if (manifest?.keyBroker?.dnsName !== dnsName || rootCertificate === undefined) return undefined;
    const { active } = rotations.root;
    const key = `${head} ${active}`;
    if (this.#cached?.key === key) return this.#cached.context;
    const seed = rootSeed((number) => seedOf(cluster, number), cluster.state.machine, active);
    if (seed === undefined) return undefined;
    const rootKey = deriveRootCaKey(seed, cluster.clusterId, active);
    const leaf = issueKeyBrokerCertificate(loadCertificateAuthority(rootKey, rootCertificate), {
      subjectSpki: this.#identity.spkiDer,
      dnsName,
      simulated: isSimulated(manifest),
    });
    const links = rotations.rootLinks.slice(0, active).slice(-CROSS_CERTIFICATES_MAX);
    const chain = [leaf, ...links.map(({ cross }) => cross).toReversed()];
    const context = createSecureContext({
      key: Buffer.from(this.#identity.tlsKeyPem.expose()),
      cert: chain.map((certificate) => certificatePem(certificate)).join(''),
    });
    this.#cached = { key, context };
    return context;
  }
}
