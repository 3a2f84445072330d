/** The calls that a pod makes. The initializer contains these, and none of the owners' calls. */
import type { Anchors } from '../connection/anchors.ts';
import { sendCalls, type CallReport } from '../runner/calls.ts';
import type { Attempt } from '../connection/connector.ts';
import type { AppraisalSettings } from '../trust/coordinator-verifier.ts';
import {
  fetchCredentials,
  type Credentials,
  type CredentialsRequest,
} from '../workload/credentials.ts';
import type { ClientOptions, Expectations } from '../options.ts';
import { CallRunner, PIN, WITH_MANIFEST } from '../runner/call-runner.ts';
import { whileResponsive } from '../connection/stalls.ts';
import { fetchRevocations, type RevocationsAnswer } from './revocations.ts';
import { fetchToken, type TokenPair, type TokenRequest } from '../workload/tokens.ts';
import { fetchTrust, type Trust, type TrustRequest } from '../workload/trust.ts';
import { volumeCalls, type RunVolumeCall, type VolumeCalls } from '../workload/volumes.ts';
import { TrustCache, type TrustExchange } from '../workload/known-trust.ts';

/** See `createPodClient`. All methods throw ClientError. */
export interface PodClient extends VolumeCalls {
  /** The client's current expectations of the deployment. */
  readonly known: Expectations;
  /** How far the clock of the replica that responded last is ahead of this one; 0 if unknown. */
  readonly clockAheadMs: number;
  /** For initializers: needs a prover. */
  issueCredentials(request: CredentialsRequest): Promise<Credentials>;
  /** For initializers: a JWT-SVID, which the caller validates with its trust bundle. */
  issueToken(request: TokenRequest): Promise<string>;
  /** For proxies of the mesh: reports calls that they carried or denied. */
  reportCalls(report: CallReport): Promise<void>;
  /** As `issueToken`, with a second token that is signed with RS256. */
  issueTokenPair(request: TokenRequest): Promise<TokenPair>;
  /** For initializers: the current trust bundle, and a version that signals when to renew. */
  getTrust(request?: TrustRequest): Promise<Trust>;
  /** The revoked certificates and the CRLs. */
  getRevocations(): Promise<RevocationsAnswer>;
  /** Closes the connection that is reused between calls. */
  close(): void;
}

/**
 * Creates a client that has only a pod's calls. Nothing is sent before the first call.
 *
 * @throws ClientError CLIENT_ENDPOINTS_INVALID
 */
export function createPodClient(options: ClientOptions): PodClient {
  return new PodCalls(new CallRunner(options));
}

/** Clients that share a connection share a cache, which therefore outlasts a failed request. */
const trustCaches = new WeakMap<object, TrustCache>();

/** Implements `PodClient`. The owners' client extends it. */
export class PodCalls implements PodClient {
  readonly #calls: CallRunner;
  readonly #anchors: Anchors;
  readonly #trust: TrustCache;
  readonly #settings: AppraisalSettings;

  readonly #runVolumeCall: RunVolumeCall = async (call) => {
    const { result, ...seen } = await this.#calls.runAsWorkload<Awaited<ReturnType<typeof call>>>(
      (attempt) => call({ ...attempt, anchors: this.#anchors, settings: this.#settings }),
      WITH_MANIFEST,
    );
    this.#calls.learnBuilds(seen);
    return result;
  };
  readonly #volumes: VolumeCalls = volumeCalls(this.#runVolumeCall);
  readonly openVolume: VolumeCalls['openVolume'] = this.#volumes.openVolume;
  readonly markVolumeReady: VolumeCalls['markVolumeReady'] = this.#volumes.markVolumeReady;
  readonly advanceVolume: VolumeCalls['advanceVolume'] = this.#volumes.advanceVolume;
  readonly confirmVolume: VolumeCalls['confirmVolume'] = this.#volumes.confirmVolume;

  constructor(calls: CallRunner) {
    this.#calls = calls;
    const owner = calls.options.shared ?? this;
    this.#trust = trustCaches.get(owner) ?? new TrustCache();
    trustCaches.set(owner, this.#trust);
    this.#anchors = calls.anchors;
    this.#settings = calls.settings;
  }

  get known(): Expectations {
    return this.#anchors.known;
  }

  get clockAheadMs(): number {
    return this.#calls.clockAheadMs;
  }

  async issueCredentials(request: CredentialsRequest): Promise<Credentials> {
    const requestKey = this.#calls.requestKey();
    const credentials = await this.#calls.runAsWorkload<Credentials>(
      (attempt) =>
        whileResponsive(attempt, () =>
          fetchCredentials(attempt, request, requestKey, this.#settings, this.#exchange()),
        ),
      WITH_MANIFEST,
    );
    this.#calls.learnBuilds(credentials);
    const { trust, manifest } = credentials;
    this.#calls.options.approvedBuilds?.remember(trust.keeps?.tag, manifest.bytes);
    return credentials;
  }

  async issueToken(request: TokenRequest): Promise<string> {
    return (await this.#issueToken(request, false)).token;
  }

  issueTokenPair(request: TokenRequest): Promise<TokenPair> {
    return this.#issueToken(request, true);
  }

  #issueToken(request: TokenRequest, withRsa: boolean): Promise<TokenPair> {
    const keep = { pins: true, otherFloor: request.floor };
    return this.#calls.runAsWorkload(
      (one) => fetchToken(one, request, this.#anchors, withRsa),
      keep,
    );
  }

  reportCalls(report: CallReport): Promise<void> {
    // A report must not raise the floor under the pod's renewer.
    return this.#calls.runAsWorkload((attempt) => sendCalls(attempt, report, this.#anchors), {
      checksOnly: true,
    });
  }

  async getTrust(request: TrustRequest = {}): Promise<Trust> {
    const endsAtMs = performance.now() + (request.waitMs ?? 0);
    const ask = (attempt: Attempt): ReturnType<typeof fetchTrust> => {
      const rest = { ...request, waitMs: endsAtMs - performance.now() };
      return fetchTrust(attempt, rest, this.#exchange());
    };
    const { trust, mark } = await this.#calls.runAsWorkload(ask, PIN);
    if (trust.keeps) this.#calls.options.approvedBuilds?.confirm(mark, trust.keeps.tag);
    return trust;
  }

  #exchange(): TrustExchange {
    return this.#trust.begin(this.known.rootCertificate);
  }

  getRevocations(): Promise<RevocationsAnswer> {
    return this.#calls.runPinned(fetchRevocations);
  }

  close(): void {
    this.#calls.close();
  }
}
