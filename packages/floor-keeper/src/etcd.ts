/**
 * The floor keeper on etcd, through its public client API. Each Witan cluster has one key, read
 * linearizably and replaced by a compare-and-swap on its revision.
 */
import { bytesEqual, type ClusterId, type Secret } from '@witan/core';
import type * as Library3 from 'etcd3';
import type { Etcd3, IKeyValue, IRangeResponse } from 'etcd3';
import { FloorKeeperError } from './errors.ts';
import type { FloorKeeper, KeeperEntry, Replaced } from './keeper.ts';
import { ATTEMPT_MS, MemberCredentials } from './member-credentials.ts';
import type { FloorKeeperSettings } from './settings.ts';

/** Prefix of the checkpoint keys. The etcd roles of clients and auditors refer to it. */
export const KEY_PREFIX = 'witan/floors/';
/** Minimum retries of a request, even if there are fewer members. */
const RETRIES_MIN = 3;
/** TLS alerts by which a member refuses the client's certificate, as Node names them. */
const CERTIFICATE_REFUSED = /_ALERT_(BAD_CERTIFICATE|UNKNOWN_CA|CERTIFICATE_[A-Z]+)$/;
/** Delay before a broken watch is restarted. */
const WATCH_RETRY_MS = 1_000;
/** A checkpoint has about 250 bytes. */
const VALUE_BYTES_MAX = 1_024;

type Library = (typeof Library3)['default'];

/** Client certificate and key for mTLS. */
export interface KeeperClientIdentity {
  /** The client certificate, followed by any intermediates up to the CA that etcd trusts. */
  readonly certificatesPem: string;
  readonly privateKeyPem: Secret;
}

/**
 * Creates a floor keeper client, which connects on its first request.
 *
 * @param identity without one, etcd must allow anonymous reads
 */
export async function etcdKeeper(
  settings: Pick<FloorKeeperSettings, 'endpoints' | 'certificateAuthorities'>,
  identity: KeeperClientIdentity | undefined,
): Promise<FloorKeeper> {
  // Imported lazily: loading takes 100 ms and several megabytes, and most Coordinators have no
  // floor keeper. In a bundle, a CommonJS package has its exports only in `default`.
  const [{ default: library }, { default: policies }] = await Promise.all([
    import('etcd3'),
    import('cockatiel'),
  ]);
  const { certificateAuthorities } = settings;
  const client = new library.Etcd3({
    hosts: [...settings.endpoints],
    credentials: { rootCertificate: Buffer.from(certificateAuthorities) },
    defaultCallOptions: ({ isStream }) => (isStream ? {} : { deadline: Date.now() + ATTEMPT_MS }),
    // Retry a failed member immediately; callers have their own deadlines.
    faultHandling: {
      host: () => policies.noop,
      // A request fails only when every member has been asked.
      global: policies.retry(policies.handleWhen(library.isRecoverableError), {
        maxAttempts: Math.max(RETRIES_MIN, settings.endpoints.length - 1),
      }),
    },
  });
  const keys = identity && {
    certificates: identity.certificatesPem,
    privateKey: Buffer.from(identity.privateKeyPem.expose()),
  };
  const pool = poolOf(client);
  stayWithMember(pool);
  const credentials = pool.hosts.map((member) => {
    const host = new URL(`https://${member.host}`).hostname.replace(/^\[|\]$/g, '');
    member.channelCredentials = new MemberCredentials({ host, certificateAuthorities, ...keys });
    return member.channelCredentials;
  });
  return new EtcdKeeper(library, client, settings.endpoints, credentials);
}

interface Member {
  readonly host: string;
  channelCredentials: MemberCredentials;
}

/** Internal to etcd3 1.1, which has no public way to control member selection. */
interface Pool {
  readonly hosts: readonly Member[];
  /** The members in the order in which one request tries them. */
  shuffledHosts: () => Generator<Member | undefined, never>;
}

function poolOf(client: Etcd3): Pool {
  return (client as unknown as { readonly pool: Pool }).pool;
}

/**
 * Begins each request at the member that the previous one ended with. etcd3 picks one at random,
 * so a silent member would delay a share of all requests.
 */
function stayWithMember(pool: Pool): void {
  let current = 0;
  pool.shuffledHosts = function* () {
    for (let next = current; ; next += 1) {
      current = next % pool.hosts.length;
      yield pool.hosts[current];
    }
  };
}

class EtcdKeeper implements FloorKeeper {
  readonly name = 'etcd';
  readonly #library: Library;
  readonly #client: Etcd3;
  readonly #endpoints: readonly string[];
  readonly #credentials: readonly MemberCredentials[];

  constructor(
    library: Library,
    client: Etcd3,
    endpoints: readonly string[],
    credentials: readonly MemberCredentials[],
  ) {
    this.#credentials = credentials;
    this.#library = library;
    this.#client = client;
    this.#endpoints = endpoints;
  }

  async read(clusterId: ClusterId): Promise<KeeperEntry> {
    const answer = await this.#ask(() => this.#client.get(keyOf(clusterId)).exec());
    return entryOf(answer.kvs[0]);
  }

  async replace(clusterId: ClusterId, revision: string, value: Uint8Array): Promise<Replaced> {
    const key = keyOf(clusterId);
    const answer = await this.#ask(() =>
      this.#client
        .if(key, 'Mod', '==', revision)
        .then(this.#client.put(key).value(Buffer.from(value)))
        .else(this.#client.get(key))
        .commit(),
    );
    if (answer.succeeded) return { kind: 'kept', revision: answer.header.revision };
    const found = answer.responses[0] as { readonly response_range?: IRangeResponse } | undefined;
    const entry = entryOf(found?.response_range?.kvs[0]);
    // An earlier attempt may have succeeded although its response was lost.
    const isOurs = entry.value !== undefined && bytesEqual(entry.value, value);
    return isOurs ? { kind: 'kept', revision: entry.revision } : { kind: 'changed', entry };
  }

  async watch(
    clusterId: ClusterId,
    onEntry: (entry: KeeperEntry) => void,
    signal: AbortSignal,
  ): Promise<void> {
    let last: string | undefined;
    const tell = (entry: KeeperEntry): void => {
      if (entry.revision === last || signal.aborted) return;
      last = entry.revision;
      onEntry(entry);
    };
    while (!signal.aborted) {
      // Changes made while disconnected produce no events, so the entry is read after each start.
      const watcher = this.#client.watch().key(keyOf(clusterId)).watcher();
      const { promise: ended, resolve: end } = Promise.withResolvers<unknown>();
      watcher.on('error', end);
      signal.addEventListener('abort', end);
      const changed = (): void => {
        this.read(clusterId).then(tell, () => undefined);
      };
      // After a disconnect, the read moves on to a member that answers, and the watch follows it.
      watcher.on('disconnected', changed).on('connected', changed).on('data', changed);
      changed();
      await ended;
      signal.removeEventListener('abort', end);
      // etcd3 has already removed a watcher that failed. A silent member confirms no cancellation.
      if (signal.aborted) watcher.cancel().catch(() => undefined);
      else await new Promise((resolve) => setTimeout(resolve, WATCH_RETRY_MS));
    }
  }

  close(): void {
    this.#client.close();
  }

  /** @throws FloorKeeperError */
  async #ask<Answer>(ask: () => Promise<Answer>): Promise<Answer> {
    try {
      const answer = await ask();
      for (const member of this.#credentials) member.failure = undefined;
      return answer;
    } catch (cause) {
      const { EtcdPermissionDeniedError, GRPCUnauthenticatedError, GRPCResourceExhastedError } =
        this.#library;
      const fields = { endpoints: this.#endpoints.join(',') };
      const isRefused =
        cause instanceof EtcdPermissionDeniedError || cause instanceof GRPCUnauthenticatedError;
      if (isRefused) throw new FloorKeeperError('FLOOR_KEEPER_REFUSED', fields, cause);
      const isFull = cause instanceof GRPCResourceExhastedError;
      if (isFull) throw new FloorKeeperError('FLOOR_KEEPER_FULL', fields, cause);
      const failures = this.#credentials.flatMap(({ failure }) => failure ?? []);
      if (failures.some((code) => CERTIFICATE_REFUSED.test(code))) {
        const reason = 'etcd does not accept the client certificate; see witan floor identity';
        throw new FloorKeeperError('FLOOR_KEEPER_REFUSED', { ...fields, reason }, cause);
      }
      const [reason] = failures;
      const known = reason === undefined ? fields : { ...fields, reason };
      throw new FloorKeeperError('FLOOR_KEEPER_UNREACHABLE', known, cause);
    }
  }
}

function keyOf(clusterId: ClusterId): string {
  return `${KEY_PREFIX}${clusterId}`;
}

function entryOf(found: IKeyValue | undefined): KeeperEntry {
  if (found === undefined) return { revision: '0', value: undefined };
  const { mod_revision: revision, value } = found;
  if (value.byteLength > VALUE_BYTES_MAX) {
    const fields = { expected: `at most ${VALUE_BYTES_MAX} bytes`, found: value.byteLength };
    throw new FloorKeeperError('FLOOR_KEEPER_ANSWER_UNUSABLE', fields);
  }
  return { revision, value: new Uint8Array(value) };
}
