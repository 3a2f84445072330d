/** Secrets and revisions of a test cluster. These services count signatures, but verify none. */
import type { Claims } from '@witan/attestation';
import { bytesEqual, sha256Hex, toHex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { decodeValueRefs, secretChangeOfText } from '@witan/manifest';
import { RevisionService, SecretService } from '@witan/protocol';
import { PublicError, serviceRegistration, type ServiceRegistration } from '@witan/transport';
import type { TestCluster } from './cluster.ts';

type Enter = (method: string) => Promise<void>;

export function secretService(cluster: TestCluster, enter: Enter): ServiceRegistration<Claims> {
  const anchors = () => ({
    clusterId: cluster.idBytes(),
    historyPublicKey: cluster.historyPublicKey,
    highWaterMark: cluster.mark(),
  });
  return serviceRegistration<typeof SecretService, Claims>(SecretService, {
    listSecrets: async ({ skip }) => {
      await enter('listSecrets');
      const all = cluster.store.secrets.records().map((one) => ({
        name: one.name,
        version: BigInt(one.version),
        deleted: one.value === undefined,
        timeMs: BigInt(one.timeMs),
        application: one.given?.application ?? '',
        leftOver: one.leftOver === true,
      }));
      const end = skip + cluster.secretsPageMax;
      return { ...anchors(), secrets: all.slice(skip, end), hasMore: end < all.length };
    },
    getPublicCertificate: () => Promise.resolve(anchors()),
    listUnused: () => Promise.resolve(anchors()),
    changeSecrets: async ({ update }) => {
      await enter('changeSecrets');
      const secrets = secretChangeOfText(update?.change ?? '')?.secrets ?? [];
      for (const [at, { name }] of secrets.entries())
        cluster.store.setSecret(name, update?.values[at]);
      cluster.index += 1;
      return anchors();
    },
  });
}

export function revisionService(cluster: TestCluster, enter: Enter): ServiceRegistration<Claims> {
  const { store } = cluster;
  return serviceRegistration<typeof RevisionService, Claims>(RevisionService, {
    getDocuments: async ({ digests }) => {
      await enter('getDocuments');
      const documents = digests.flatMap((one) => store.document(sha256Hex(toHex(one))) ?? []);
      return { highWaterMark: cluster.mark(), documents, count: digests.length };
    },
    readValues: async ({ refs, signatures }) => {
      await enter('readValues');
      const values = decodeValueRefs(refs).map((ref) => {
        const found = store.value(ref);
        if (found === undefined) throw new PublicError('NOT_FOUND', 'SECRET_NOT_SET', 'no value');
        return { value: found.value, salt: found.salt };
      });
      const isThreshold = signatures.length >= (cluster.manifest?.updateThreshold ?? 1);
      return { highWaterMark: cluster.mark(), values: isThreshold ? values : [] };
    },
    compareValues: async ({ refs, candidates }) => {
      await enter('compareValues');
      const equal = decodeValueRefs(refs).map((ref, at) => {
        const [found, candidate = new Uint8Array()] = [store.value(ref), candidates[at]];
        return found !== undefined && bytesEqual(nodeCrypto.hash('sha256', found.value), candidate);
      });
      return { highWaterMark: cluster.mark(), equal };
    },
  });
}
