/**
 * This replica's current rules for peers and workloads (I1), and the channel verifiers that apply
 * them. Until this replica has a manifest, its own evidence and its measured configuration decide;
 * afterwards the manifest does.
 */
import {
  appraise,
  decodeEvidence,
  describeRefusal,
  VERIFIABLE_TYPES,
  failedCheckCodes,
  isAzureKind,
  measuredConfigDigest,
  readConfigDigestUnverified,
  RecentSnpChains,
  rememberingSignatures,
  wantedConfigDigest,
  type AppraisalContext,
  type AppraisalResult,
  type Claims,
  type Evidence,
  type PresentedEvidence,
  type ReferenceValues,
} from '@witan/attestation';
import type { EndorsementSource } from '@witan/evidence';
import {
  CodedError,
  describeError,
  fromHex,
  LruMap,
  toHex,
  utf8,
  type Clock,
  type Crypto,
} from '@witan/core';
import type { ValidatedManifest, Workload } from '@witan/manifest';
import type { PeerAppraisal } from '@witan/replica';
import type { ChannelVerifier, Verification, VerificationRequest } from '@witan/transport';
import { GpuRules } from '../gpus/gpu-rules.ts';
import type { GpuClaims } from '../gpus/require-gpus.ts';
import type { ListedPeer } from '../initdata.ts';
import { MinimumFirmware } from './minimum-firmware.ts';
import type { AttestationRefusal, CountedRefusal, RefusedAttestations } from './refused.ts';
import { retiredPeers } from './retired-peers.ts';
import { appraiseSameBuild, type SelfEvidence } from './self.ts';
import { isSamePodVm } from './similar.ts';
import { isTwin } from './twin.ts';

/**
 * The rule that accepted a replica: the active manifest or, before this replica has one:
 *
 * - `similar`: this build and configuration, on firmware that is no older than this replica's or
 *   that the measured configuration lists. On Azure, the paravisor is this replica's or listed.
 * - `listed`: this build and configuration on other firmware, or another entry of the measured
 *   configuration. Such a peer may admit this replica to its cluster, but receives no secret, and
 *   the two never bootstrap a cluster together (docs/development/decisions.md).
 *
 * Under both, this build must meet the measured minimum firmware (docs/security/joining.md).
 */
export type PeerRule = 'manifest' | 'similar' | 'listed';

interface ReplicaVerdict {
  readonly result: AppraisalResult;
  readonly rule: PeerRule;
}

/** The appraised claims of a peer. */
export type PeerClaims =
  | { readonly kind: 'replica'; readonly claims: Claims; readonly rule: PeerRule }
  | ({
      readonly kind: 'workload';
      readonly claims: Claims;
      /** Every workload of the manifest whose reference values the evidence meets. */
      readonly workloads: readonly string[];
      /** The generation of the manifest against which it was appraised. */
      readonly generation: number;
      /** The entries of that manifest that decided the verdict. */
      readonly basis?: { readonly configuration: string; readonly digest: string };
    } & GpuClaims);

/** The appraised claims of a pod. */
export type WorkloadClaims = PeerClaims & { readonly kind: 'workload' };

/** Whether a peer is only listed, and so may only admit this replica. See `PeerRule`. */
export function isListed(claims: PeerClaims | undefined): boolean {
  return claims?.kind === 'replica' && claims.rule === 'listed';
}

export interface RulesOptions {
  readonly self: SelfEvidence;
  /** Further peers that the measured configuration lists. */
  readonly listed: readonly ListedPeer[];
  readonly manifest: () => ValidatedManifest | undefined;
  readonly generation: () => number;
  readonly profile: 'production' | 'development';
  readonly crypto: Crypto;
  readonly clock: Clock;
  /** Fetches endorsements that the evidence lacks. If absent, none are fetched. */
  readonly endorsements?: EndorsementSource;
  readonly refused?: RefusedAttestations;
}

/** Without a match by configuration, this many workloads are tried, to give a useful reason. */
const WORKLOADS_TRIED = 4;
const UNLISTED =
  'no workload has this initdata (see witan doctor); the expected values are of another workload: ';
const UNENDORSED: ReadonlySet<string> = new Set([
  'SNP_ENDORSEMENT_MISSING',
  'SNP_CRL_MISSING',
  'TDX_COLLATERAL_MISSING',
]);
/** Number of chips whose certificate chains are cached. Many workloads share a chip. */
const SNP_CHAINS_MAX = 32;
/** Evidence is appraised against each candidate entry, and again for each new manifest. */
const SIGNATURES_MAX = 16_384;

/** Replicas whose evidence is kept. Each new verdict on a connection refreshes its entry. */
const REPLICAS_MAX = 256;

/** Workloads by kind of hardware and digest of the configuration that they accept. */
type Configurations = ReadonlyMap<string, readonly Workload[]>;

function configurationOf(values: ReferenceValues, crypto: Crypto): string {
  const field = fromHex(wantedConfigDigest(values));
  return `${values.tee} ${toHex(measuredConfigDigest(values.tee, field, crypto))}`;
}

function byConfiguration(manifest: ValidatedManifest, crypto: Crypto): Configurations {
  const found = new Map<string, Workload[]>();
  for (const workload of manifest.workloads.values()) {
    const wanted = workload.referenceValues.map((values) => configurationOf(values, crypto));
    for (const key of new Set(wanted)) {
      const others = found.get(key);
      if (others === undefined) found.set(key, [workload]);
      else others.push(workload);
    }
  }
  return found;
}

export class Rules implements PeerAppraisal {
  readonly gpus: GpuRules;
  readonly #options: RulesOptions;
  readonly #minimum: MinimumFirmware;
  readonly #chains = new RecentSnpChains(SNP_CHAINS_MAX);
  readonly #crypto: Crypto;
  readonly #byConfiguration = new WeakMap<ValidatedManifest, Configurations>();
  readonly #digests = new WeakMap<readonly Workload[], string>();
  /** By incarnation. */
  readonly #replicas = new LruMap<string, PresentedEvidence>(REPLICAS_MAX);
  #own: PresentedEvidence;

  constructor(options: RulesOptions) {
    this.#own = options.self.presented;
    this.#options = options;
    this.#minimum = new MinimumFirmware(options.self.selfSimilar, options.listed);
    this.#crypto = rememberingSignatures(options.crypto, SIGNATURES_MAX);
    this.gpus = new GpuRules({ ...options, crypto: this.#crypto });
  }

  /** Whether this replica meets a manifest's rule for Coordinators. */
  async meetsOwn(manifest: ValidatedManifest): Promise<AppraisalResult> {
    const { evidence, reportData } = await this.ownEvidence();
    return this.#appraise(evidence, reportData, manifest.coordinators);
  }

  replicaVerifier(): ChannelVerifier<PeerClaims> {
    return this.#verifier('replica', (evidence, { expectedReportData, spkiDer }) => {
      const presented = { evidence, reportData: expectedReportData };
      const peer = toHex(this.#crypto.hash('sha256', spkiDer));
      const { result, rule } = this.#appraiseReplica(peer, presented, this.#options.manifest());
      if (result.kind === 'refused') return this.#refuse(result, { role: 'replica', workload: '' });
      this.#replicas.set(peer, presented);
      const claims: PeerClaims = { kind: 'replica', claims: result.claims, rule };
      return { ok: true, claims, validUntilMs: result.validUntil };
    });
  }

  /**
   * An entry by which a manifest would newly span bare metal and Azure, although replicas on one
   * could not rejoin through a leader on the other (I14). Two initdata cannot list each other.
   */
  unjoinableIn({ coordinators }: ValidatedManifest): ReferenceValues | undefined {
    const { self, listed, manifest } = this.#options;
    const isOnAzure = self.claims.azure !== undefined;
    const isRemote = ({ tee }: ReferenceValues): boolean => isAzureKind(tee) !== isOnAzure;
    if (manifest()?.coordinators.some(isRemote) === true) return undefined;
    const digestOf = (values: ReferenceValues): string => wantedConfigDigest(values).slice(0, 64);
    const [own] = self.selfSimilar.map(digestOf);
    const mutual = listed.filter((one) => digestOf(one) === own).map(({ tee }) => tee);
    const remote = coordinators.filter(isRemote);
    return remote.find((one) => digestOf(one) !== own || !mutual.includes(one.tee));
  }

  /** See `MinimumFirmware.undercutBy`. */
  belowMinimumIn(next: ValidatedManifest): string | undefined {
    return this.#minimum.undercutBy(next, this.#options.manifest());
  }

  isTwin(peer: string): boolean {
    const { claims: own, selfSimilar } = this.#options.self;
    const claims = this.#claimsOf(peer, selfSimilar);
    return claims !== undefined && isTwin(own, claims);
  }

  isAccepted(peer: string, manifest: ValidatedManifest | undefined): boolean {
    const presented = this.#replicas.peek(peer);
    if (presented === undefined) return false;
    const { result, rule } = this.#appraiseReplica(peer, presented, manifest);
    return result.kind === 'accepted' && rule !== 'listed';
  }

  /** The evidence that a replica last presented on a channel. */
  evidenceOf(peer: string): PresentedEvidence | undefined {
    return this.#replicas.peek(peer);
  }

  /** Records the evidence that this replica has just made for a handshake. */
  recordOwn(presented: PresentedEvidence): void {
    this.#own = presented;
  }

  /** This replica's last report, with current endorsements. A write cannot wait for a new one. */
  async ownEvidence(): Promise<PresentedEvidence> {
    const { evidence, reportData } = this.#own;
    return { evidence: await this.complete(evidence), reportData };
  }

  workloadVerifier(): ChannelVerifier<PeerClaims> {
    return this.#verifier('workload', (evidence, { expectedReportData }) =>
      this.appraiseWorkload(evidence, expectedReportData),
    );
  }

  /** Adds the endorsements that the evidence lacks. @param caller its unverified sender */
  async complete(evidence: Evidence, caller?: string): Promise<Evidence> {
    return (await this.#options.endorsements?.complete(evidence, caller)) ?? evidence;
  }

  /** Appraises a workload's evidence against the active manifest. */
  appraiseWorkload(evidence: Evidence, expectedReportData: Uint8Array): Verification<PeerClaims> {
    const manifest = this.#options.manifest();
    if (manifest === undefined) {
      // The cluster may have a manifest that this replica has not caught up with, or that waits for
      // its owners to recover it.
      const detail = 'this replica has no active manifest';
      return { ok: false, code: 'NO_MANIFEST', detail, notYet: true };
    }
    const generation = this.#options.generation();
    const accepted: { name: string; result: AppraisalResult & { kind: 'accepted' } }[] = [];
    let refused: AppraisalResult & { kind: 'refused' } = {
      kind: 'refused',
      code: 'APPRAISAL_NO_REFERENCE_VALUES',
      refusals: [],
    };
    const digest = toHex(readConfigDigestUnverified(evidence));
    const configuration = `${evidence.kind} ${digest}`;
    const fitting = this.#fitting(manifest, configuration);
    const candidates = fitting ?? [...manifest.workloads.values()].slice(0, WORKLOADS_TRIED);
    const gpuEntries = new Map<string, readonly ReferenceValues[]>();
    for (const { name, referenceValues } of candidates) {
      const result = this.#appraise(evidence, expectedReportData, referenceValues);
      if (result.kind === 'accepted') accepted.push({ name, result });
      else if (refused.refusals.length === 0) refused = result;
      if (result.kind !== 'accepted') continue;
      const entries = referenceValues.slice(result.entryIndex);
      if (entries[0]?.gpus === undefined) continue;
      // During a firmware update, several entries for the same pod differ only in their GPUs.
      const isMet = (entry: ReferenceValues, at: number): boolean =>
        at === 0 || this.#appraise(evidence, expectedReportData, [entry]).kind === 'accepted';
      gpuEntries.set(name, entries.filter(isMet));
    }
    const [first] = accepted;
    if (first === undefined) {
      // Azure's evidence has only a hash of the digest.
      const entry = fitting?.[0]?.referenceValues.find((values) =>
        configurationOf(values, this.#crypto).endsWith(digest),
      );
      const initdataDigest = (entry ? wantedConfigDigest(entry) : digest).slice(0, 64);
      const peer = { workload: fitting?.[0]?.name ?? '', initdataDigest };
      return this.#refuse(refused, { role: 'workload', ...peer }, fitting ? '' : UNLISTED);
    }
    const workloads = accepted.map(({ name }) => name);
    const { claims, validUntil } = first.result;
    return {
      ok: true,
      claims: {
        kind: 'workload',
        claims,
        workloads,
        generation,
        ...(fitting && { basis: { configuration, digest: this.#digestOf(fitting) } }),
        ...(gpuEntries.size > 0 && { gpuEntries }),
      },
      validUntilMs: validUntil,
    };
  }

  /**
   * A pod's claims under the active manifest, if that has the same reference values for the pod's
   * configuration. Undefined if the evidence has to be appraised again (I1).
   */
  carryOver(claims: PeerClaims | undefined): WorkloadClaims | undefined {
    const manifest = this.#options.manifest();
    if (claims?.kind !== 'workload' || claims.basis === undefined) return undefined;
    const fitting = manifest && this.#fitting(manifest, claims.basis.configuration);
    if (fitting === undefined || this.#digestOf(fitting) !== claims.basis.digest) return undefined;
    return { ...claims, generation: this.#options.generation() };
  }

  #digestOf(fitting: readonly Workload[]): string {
    let digest = this.#digests.get(fitting);
    if (digest === undefined) {
      const entries = fitting.map(({ name, referenceTexts }) => [name, referenceTexts]);
      digest = toHex(this.#crypto.hash('sha256', utf8(JSON.stringify(entries))));
      this.#digests.set(fitting, digest);
    }
    return digest;
  }

  /** Where the rules of a restarted replica differ from the active manifest (I13). */
  joining(): { readonly retiredPeers: string[]; readonly measuredMinimum: string } {
    const manifest = this.#options.manifest();
    return {
      retiredPeers: retiredPeers(this.#options.listed, manifest),
      measuredMinimum: manifest === undefined ? '' : this.#minimum.comparedTo(manifest),
    };
  }

  /** The most recent refusals, newest first. */
  recentRefusals(): readonly CountedRefusal[] {
    return this.#options.refused?.list() ?? [];
  }

  #appraiseReplica(
    peer: string,
    presented: PresentedEvidence,
    manifest: ValidatedManifest | undefined,
  ): ReplicaVerdict {
    const against = (values: readonly ReferenceValues[]): AppraisalResult =>
      this.#appraise(presented.evidence, presented.reportData, values);
    if (manifest !== undefined) return { result: against(manifest.coordinators), rule: 'manifest' };
    const listed = this.#options.listed.filter((one) => one.incarnations?.includes(peer) ?? true);
    const verdict = this.#appraiseBuild(presented, listed);
    const { result } = verdict;
    if (result.kind === 'refused' || this.#minimum.isMetBy(result.claims)) return verdict;
    // Resembling this replica is not enough, because the host chooses the level that it reports.
    return { result: against(listed), rule: 'listed' };
  }

  #appraiseBuild(
    { evidence, reportData }: PresentedEvidence,
    listed: readonly ReferenceValues[],
  ): ReplicaVerdict {
    const { self } = this.#options;
    const result = this.#appraise(evidence, reportData, [...self.selfSimilar, ...listed]);
    if (result.kind === 'accepted' && result.entryIndex < self.selfSimilar.length) {
      return { result, rule: 'similar' };
    }
    // On Azure, the peer's paravisor takes the place of this replica's if it is listed.
    const isSameVm = result.kind === 'accepted' && isSamePodVm(self.claims, result.claims);
    const build = isSameVm ? { ...self, claims: result.claims } : self;
    // Nodes are updated one at a time, so the peer may be behind this replica (I14).
    const sameBuild = appraiseSameBuild(build, evidence, this.#context(reportData));
    if (sameBuild.kind === 'refused') return { result, rule: 'listed' };
    if (result.kind === 'refused') return { result: sameBuild, rule: 'listed' };
    return { result, rule: 'similar' };
  }

  #refuse(
    result: AppraisalResult & { kind: 'refused' },
    peer: Omit<AttestationRefusal, 'checks'>,
    preface: string = '',
  ): Verification<PeerClaims> {
    const checks = failedCheckCodes(result);
    this.#options.refused?.add({ ...peer, checks });
    const detail = preface + describeRefusal(result, this.#crypto);
    // Pods bring no endorsements. A download may be under way, or another replica may have them.
    const canFetch = peer.role === 'workload' && this.#options.endorsements !== undefined;
    const notYet = canFetch && checks.every((code) => UNENDORSED.has(code));
    return { ok: false, code: result.code, detail, ...(notYet && { notYet }) };
  }

  /** Appraises a replica anew: the verdict on its connection may predate the manifest. */
  #claimsOf(peer: string, values: readonly ReferenceValues[]): Claims | undefined {
    const presented = this.#replicas.peek(peer);
    const result = presented && this.#appraise(presented.evidence, presented.reportData, values);
    return result?.kind === 'accepted' ? result.claims : undefined;
  }

  /** Workloads with a matching configuration digest. The others need not be appraised. */
  #fitting(manifest: ValidatedManifest, configuration: string): readonly Workload[] | undefined {
    const known = this.#byConfiguration.get(manifest) ?? byConfiguration(manifest, this.#crypto);
    this.#byConfiguration.set(manifest, known);
    return known.get(configuration);
  }

  #verifier(
    role: AttestationRefusal['role'],
    judge: (evidence: Evidence, request: VerificationRequest) => Verification<PeerClaims>,
  ): ChannelVerifier<PeerClaims> {
    return {
      evidenceTypes: VERIFIABLE_TYPES,
      verify: (request) => this.#appraiseSafely(role, judge, request),
    };
  }

  /** Unreadable evidence is refused like any other that does not pass. */
  async #appraiseSafely(
    role: AttestationRefusal['role'],
    judge: (evidence: Evidence, request: VerificationRequest) => Verification<PeerClaims>,
    request: VerificationRequest,
  ): Promise<Verification<PeerClaims>> {
    try {
      const { evidence, caller = 'dialled' } = request;
      return judge(await this.complete(decodeEvidence(evidence), caller), request);
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      const code = String(error.code);
      this.#options.refused?.add({ role, workload: '', checks: [code] });
      return { ok: false, code, detail: describeError(error) };
    }
  }

  #appraise(
    evidence: Evidence,
    expectedReportData: Uint8Array,
    values: readonly ReferenceValues[],
  ): AppraisalResult {
    return appraise(evidence, values, this.#context(expectedReportData));
  }

  #context(expectedReportData: Uint8Array): AppraisalContext {
    const { clock, profile } = this.#options;
    return {
      now: clock.now(),
      crypto: this.#crypto,
      expectedReportData,
      // A host must gain nothing by withholding a CRL.
      revocation: 'required',
      snpChainCache: this.#chains,
      developmentRoots: profile === 'development' ? 'as-listed' : 'refused',
    };
  }
}
