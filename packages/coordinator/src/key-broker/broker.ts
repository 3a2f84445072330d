/**
 * The three steps of the key broker protocol (KBS): challenge, appraisal, release.
 *
 * Replicas share no sessions. Each step returns a ticket that any replica can verify, under a key
 * that changes with every manifest, rotation step and recovery. Each step first confirms the state
 * with a quorum (I5), so those events end all sessions whatever the clocks say. A ticket is no
 * secret: it only yields responses that are encrypted to the attested guest's key (I1).
 */
import { CodedError, describeError, toBase64Url, type Secret } from '@witan/core';
import {
  deriveKeyBrokerKey,
  encryptToGuest,
  issueTicket,
  nodeRandom,
  openTicket,
  type GuestJwe,
  type GuestJwk,
  type TicketKind,
} from '@witan/keys';
import type { ValidatedManifest } from '@witan/manifest';
import { PublicError } from '@witan/transport';
import { seedInUse } from '../commands/authorities.ts';
import { seedOf } from '../commands/seed-parts.ts';
import { clusterOf, currentView, type ServiceContext } from '../services/context.ts';
import { parseAttest, parseAuth, type Attestation, type Tee } from './messages.ts';

/** Lifetime of a nonce and of a token. It has to exceed the clock skew between replicas. */
export const TICKET_MS: number = 5 * 60_000;
const NONCE_BYTES = 32;

/** The claims of each kind of ticket. */
interface Claims {
  readonly challenge: Readonly<{ nonce: string; tee: Tee }>;
  readonly token: Readonly<{ sub: string; 'tee-pubkey': GuestJwk }>;
}

/** One confirmed state, and the key of the tickets that are valid in it. */
interface Scope {
  readonly manifest: ValidatedManifest;
  readonly key: Secret;
  /** @throws PublicError KEY_BROKER_SESSION_INVALID if the tickets are no longer valid */
  readonly checkUnchanged: () => void;
}

/** Step 1: returns a nonce, and the ticket that proves where it came from. */
export async function challenge(
  context: ServiceContext,
  body: Uint8Array,
): Promise<{ readonly nonce: string; readonly ticket: string }> {
  const claims = { tee: parseAuth(body), nonce: toBase64Url(nodeRandom.bytes(NONCE_BYTES)) };
  const { key } = await currentScope(context);
  const ticket = await issueTicket(key, 'challenge', claims, context.clock.now() + TICKET_MS);
  return { nonce: claims.nonce, ticket };
}

/**
 * Step 2: appraises the evidence, and returns a token for the workload and its key.
 *
 * @param readBody called only for a valid ticket
 */
export async function attest(
  context: ServiceContext,
  ticket: string,
  readBody: () => Promise<Uint8Array>,
): Promise<string> {
  const scope = await currentScope(context);
  const { nonce, tee } = await claimsOf(context, scope, 'challenge', ticket);
  const attestation = parseAttest(await readBody(), tee);
  if (attestation.nonce !== nonce) throw sessionInvalid();
  const { workloads, validUntilMs } = await appraise(context, scope, attestation).catch(
    (error: unknown) => {
      const isMalformed = error instanceof CodedError && !(error instanceof PublicError);
      throw isMalformed ? evidenceRefused(describeError(error)) : error;
    },
  );
  const claims = { sub: workloads.join(' '), 'tee-pubkey': attestation.key };
  const expiresMs = Math.min(context.clock.now() + TICKET_MS, validUntilMs);
  return issueTicket(scope.key, 'token', claims, expiresMs);
}

/** Step 3: returns an imported secret, encrypted to the key in the token. */
export async function release(
  context: ServiceContext,
  token: string,
  name: string,
): Promise<{ readonly workload: string; readonly version: number; readonly jwe: GuestJwe }> {
  const scope = await currentScope(context);
  const { sub, 'tee-pubkey': key } = await claimsOf(context, scope, 'token', token);
  scope.checkUnchanged();
  const workload = sub
    .split(' ')
    .find((one) => scope.manifest.workloads.get(one)?.brokerSecrets.includes(name));
  if (workload === undefined) {
    const message = "the secret is not in the workload's brokerSecrets; update the manifest";
    throw new PublicError('PERMISSION_DENIED', 'KEY_BROKER_NOT_GRANTED', message, {
      workload: sub,
    });
  }
  const { value, version } = clusterOf(context).state.machine.secrets.get(name);
  if (value === undefined) {
    const message = 'the secret has no value; set it with witan secret set';
    throw new PublicError('NOT_FOUND', 'KEY_BROKER_SECRET_UNSET', message, { name });
  }
  return { workload, version, jwe: await encryptToGuest(key, value) };
}

async function currentScope(context: ServiceContext): Promise<Scope> {
  await currentView(context);
  const cluster = clusterOf(context);
  const { manifest, epoch, head, rotations } = cluster.state.machine;
  if (manifest?.keyBroker === undefined) {
    const message = 'the active manifest has no keyBroker';
    throw new PublicError('UNAVAILABLE', 'KEY_BROKER_DISABLED', message);
  }
  const steps = rotations.count;
  const seed = seedInUse((number) => seedOf(cluster, number), rotations.seeds.number);
  return {
    manifest,
    key: deriveKeyBrokerKey(seed, cluster.clusterId, [epoch, head, steps]),
    checkUnchanged: () => {
      const now = clusterOf(context).state.machine;
      const isSame = now.epoch === epoch && now.head === head && now.rotations.count === steps;
      if (!isSame) throw sessionInvalid();
    },
  };
}

async function claimsOf<Kind extends TicketKind>(
  { clock }: ServiceContext,
  { key }: Scope,
  kind: Kind,
  ticket: string,
): Promise<Claims[Kind]> {
  const claims = await openTicket(key, kind, ticket, clock.now());
  if (claims === undefined) throw sessionInvalid();
  // Only this module issues tickets.
  return claims as unknown as Claims[Kind];
}

async function appraise(
  { rules }: ServiceContext,
  { manifest, checkUnchanged }: Scope,
  { evidence, reportData, gpus }: Attestation,
): Promise<{ readonly workloads: readonly string[]; readonly validUntilMs: number }> {
  const complete = await rules.complete(evidence, 'key-broker');
  checkUnchanged();
  const verdict = rules.appraiseWorkload(complete, reportData);
  if (!verdict.ok) throw evidenceRefused(verdict.detail);
  const matching = verdict.claims.kind === 'workload' ? verdict.claims.workloads : [];
  const candidates = matching.filter(
    (name) => (manifest.workloads.get(name)?.brokerSecrets.length ?? 0) > 0,
  );
  // Each application is judged alone, or its deployers could stop another by listing its digest.
  const groups = Map.groupBy(candidates, (name) => manifest.workloads.get(name)?.application);
  const accepted: string[] = [];
  let reason = 'the workload has no brokerSecrets';
  for (const [workload = '', other] of groups.values()) {
    // The protocol gives a guest no way to choose.
    if (other !== undefined) {
      reason = `it matches both ${workload} and ${other}`;
      continue;
    }
    const entries = verdict.claims.kind === 'workload' && verdict.claims.gpuEntries?.get(workload);
    try {
      if (entries) await rules.gpus.require(workload, entries, gpus);
      accepted.push(workload);
    } catch (error) {
      if (!(error instanceof PublicError)) throw error;
      reason = describeError(error);
    }
  }
  if (accepted.length === 0) throw evidenceRefused(reason);
  return { workloads: accepted, validUntilMs: verdict.validUntilMs };
}

/** The reason is only logged, as on an attested channel. */
function evidenceRefused(reason: string): PublicError {
  const message = "the evidence is not accepted; see the Coordinator's log";
  const code = 'KEY_BROKER_EVIDENCE_REFUSED';
  return new PublicError('UNAUTHENTICATED', code, message, {}, new Error(reason));
}

function sessionInvalid(): PublicError {
  const message = 'the session is missing, has expired, or predates a change; attest again';
  return new PublicError('UNAUTHENTICATED', 'KEY_BROKER_SESSION_INVALID', message);
}
