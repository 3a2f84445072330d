/** On the leader, turns an operation into a log command, and its outcome into a result. */
import type { Clock, Crypto, Secret } from '@witan/core';
import { nodeRandom, seedFromBytes } from '@witan/keys';
import { deployerOf, type FirstOwners, type ParseManifest } from '@witan/manifest';
import { decodeSeeds, type Cluster, type CommandOutcome, type NextManifest } from '@witan/replica';
import {
  ISSUED_MAX,
  manifestIn,
  REQUEST_KEY_BYTES,
  requestKey,
  type CommandResult,
  type StateMachine,
} from '@witan/state-machine';
import type { Operation } from './operations.ts';
import { parseInTurns } from './parse-in-turns.ts';
import { prepareOperation, type Prepared } from './prepare.ts';
import { seedOf } from './seed-parts.ts';
import { approvalsIn, rebased } from './rebase.ts';

/** Timeout for a quorum to confirm the state behind a refusal. */
const CONFIRM_MS = 5_000;

const UNCONFIRMED: CommandResult = {
  kind: 'refused',
  code: 'DEPLOYERS_ON_HOLD',
  path: 'recovery',
  expected: 'witan cluster confirm',
  found: 'a recovery without the owners',
};

export interface LeaderCommandsOptions {
  readonly crypto: Crypto;
  readonly parseManifest: ParseManifest;
  readonly clock: Clock;
  readonly firstOwners?: FirstOwners | undefined;
}

/** Cluster state that the leader needs to prepare a command. */
export interface Leader extends Pick<Cluster, 'state' | 'seeds'> {
  readonly isUnconfirmed?: boolean;
  readonly engine: Pick<Cluster['engine'], 'readBarrier'>;
  readonly versions: Pick<Cluster['versions'], 'require'>;
}

export class LeaderCommands {
  readonly #options: LeaderCommandsOptions;

  constructor(options: LeaderCommandsOptions) {
    this.#options = options;
  }

  async prepare(cluster: Leader, given: Operation): Promise<Prepared> {
    const { machine } = cluster.state;
    const [signer] = approvalsIn(given).approvals;
    // The host may have restored a manifest whose deployers have been removed since (I12).
    if (cluster.isUnconfirmed === true && deployerOf(machine.manifest, signer?.ownerFingerprint))
      return { kind: 'answer', index: machine.appliedIndex, result: UNCONFIRMED };
    const operation = await rebased(given, machine, this.#options.parseManifest);
    const manifest = manifestIn(operation);
    // The request may have been forwarded by another replica. The parser caches the result.
    const { parseManifest } = this.#options;
    const parsed = manifest && (await parseInTurns(parseManifest, manifest));
    return await prepareOperation(operation, {
      ...this.#options,
      // Looking it up in that cache would hash it each time.
      parseManifest: (bytes) => (parsed && bytes === manifest ? parsed : parseManifest(bytes)),
      issuedMax: ISSUED_MAX,
      view: cluster.state.machine,
      seedOf: (number) => seedOf(cluster, number),
      candidateOf: (number, digest) => {
        const seed = cluster.seeds.candidateOf(number, digest);
        return seed === undefined ? undefined : seedFromBytes(seed.expose());
      },
      confirm: async () => {
        await cluster.engine.readBarrier({ timeoutMs: CONFIRM_MS });
      },
      require: (version) => cluster.versions.require(version),
    });
  }

  /**
   * The command that sets a manifest on a recovered state.
   *
   * @returns undefined if the state rejects it
   */
  async setManifest(
    view: StateMachine,
    seeds: Secret,
    { manifest, approvals }: NextManifest,
  ): Promise<Uint8Array | undefined> {
    const held = decodeSeeds(seeds).seeds;
    const prepared = await prepareOperation(
      {
        kind: 'set-manifest',
        requestKey: requestKey(nodeRandom.bytes(REQUEST_KEY_BYTES)),
        manifest,
        previousTransition: view.head,
        approvals,
      },
      {
        ...this.#options,
        issuedMax: ISSUED_MAX,
        view,
        seedOf: (number) => {
          const seed = held.find((one) => one.number === number)?.seed;
          return seed && seedFromBytes(seed.expose());
        },
        candidateOf: () => undefined,
        // There is no cluster yet, so there is no quorum to ask and no member version to check.
        confirm: () => Promise.resolve(),
        require: (needed) => {
          const found = view.versions.inUse;
          const [slot] = view.slots;
          return Promise.resolve(
            found >= needed || slot === undefined ? undefined : { slot, needed, found },
          );
        },
      },
    );
    return prepared.kind === 'command' ? prepared.command : undefined;
  }

  /** @returns undefined if the command should be retried with new random values */
  resultOf(outcome: CommandOutcome): CommandResult | undefined {
    if (outcome.kind !== 'applied') {
      return { kind: 'malformed', code: 'COMMAND_MALFORMED', reason: 'not sealed here' };
    }
    return isWorthAnotherTry(outcome.result) ? undefined : outcome.result;
  }
}

/** Whether only the leader's own choices were stale or collided, and not the request itself. */
function isWorthAnotherTry(result: CommandResult): boolean {
  if (result.kind === 'serial-taken') return true;
  return result.kind === 'refused' && LEADER_CODES.includes(result.code);
}

const LEADER_CODES: readonly string[] = [
  'APPROVALS_COMPLETE',
  'TRANSITION_SIGNATURE_INVALID',
  'FOUNDING_FIELDS_MISSING',
  'FOUNDING_FIELDS_REPEATED',
  'RECOVERY_HEADER_MISSING',
  'RECOVERY_HEADER_UNFIT',
  'RECOVERY_HEADER_UNDUE',
  'ROTATION_CERTIFICATES_UNFIT',
  'ROTATION_SEED_LINK_UNFIT',
];
