/** The real state machine, with the commands that a leader would build. Any refusal is a fault. */
import { hash } from 'node:crypto';
import { clusterId, epoch, Secret, sha256Hex, slotName, unixMillis, utf8 } from '@witan/core';
import type { Crypto, Sha256Hex, UnixMillis } from '@witan/core';
import { rotationOfText, seedCommitment, workloadSerial, type Attachments } from '@witan/manifest';
import {
  encodeCommand,
  isAccepted,
  lifetimeSecondsOf,
  reachedQuota,
  StateMachine,
  transitSaltOf,
  unusedItems,
  type Command,
  type CommandResult,
  type IssuedIdentity,
  type SnapshotOptions,
} from '@witan/state-machine';
import {
  certificateCountOf,
  historyKey,
  incarnationOf,
  key,
  nodeCrypto,
  owner,
  parse,
} from '@witan/state-machine/testing';

export const DAY_MS: number = 86_400_000;
export const START_MS: number = Date.UTC(2027, 0, 1);

/** The cluster has refused something, or an invariant does not hold. */
export class Fault extends Error {}

/** Lower limits, for a smaller company. */
export type Limits = Pick<SnapshotOptions, 'certificateLimits' | 'history'>;

/** Verifying signatures would take most of the time, and they do not depend on age. */
const crypto: Crypto = { ...nodeCrypto, verify: () => true };
const signature = new Uint8Array(64).fill(1);
const approvals = [{ ownerFingerprint: owner.fingerprint, signature }];
const SLOTS = [0, 1, 2];
const SKEW_MS = 300_000;

export class State {
  machine: StateMachine;
  nowMs: UnixMillis = unixMillis(START_MS);
  certificates: number = 0;
  readonly #options: SnapshotOptions;
  #counter = 0;

  constructor(limits: Limits) {
    this.#options = { parseManifest: parse, crypto, ...limits };
    const members = SLOTS.map((slot) => incarnationOf(slot));
    const initial = { clusterId: clusterId(this.unique()), epoch: epoch(1), members };
    const slots = members.map(({ slot }) => slot);
    this.machine = StateMachine.genesis({ ...initial, slots }, this.#options);
  }

  /** A digest that no other call returns. */
  unique(): Sha256Hex {
    this.#counter += 1;
    return sha256Hex(hash('sha256', String(this.#counter)));
  }

  useVersion(version: number): void {
    const members = this.machine.members.map(({ incarnation }) => ({ incarnation, version }));
    this.#apply({ kind: 'use-version', version, members });
  }

  setManifest(document: object, attachments?: Attachments): void {
    const isFirst = this.machine.generation === 0;
    this.#apply({
      kind: 'set-manifest',
      ...this.#approved(),
      manifest: utf8(JSON.stringify(document)),
      attachments,
      rootCertificate: isFirst ? utf8(this.unique()) : undefined,
      meshCaCertificate: utf8(this.unique()),
      historyPublicKey: isFirst ? historyKey.spki : undefined,
      transitionSignature: signature,
      recoveryHeader: undefined,
    });
  }

  issue(workload: string, spkiSha256: Sha256Hex): IssuedIdentity {
    const { machine, nowMs } = this;
    const { generation, manifest } = machine;
    const entry = manifest?.workloads.get(workload);
    if (entry === undefined) throw new Fault(`${workload} is not in the manifest`);
    if (reachedQuota(machine, workload, nowMs) !== undefined) {
      throw new Fault(`${workload} has reached its quota of certificates`);
    }
    const result = this.#apply({
      kind: 'issue-certificate',
      requestKey: key(machine.appliedIndex),
      workload,
      spkiSha256,
      evidenceSha256: spkiSha256,
      generation,
      serial: workloadSerial(this.unique(), generation),
      notBeforeMs: unixMillis(nowMs - SKEW_MS),
      notAfterMs: unixMillis(nowMs + lifetimeSecondsOf(machine, entry) * 1000),
      servedBy: slotName('witan-0'),
      recorded: { timeMs: nowMs, measurement: 'ab'.repeat(48) },
    });
    if (result.kind !== 'issued') throw new Fault(`no certificate: ${result.kind}`);
    this.certificates += 1;
    return result.record;
  }

  createVolume(workload: string, volume: string): void {
    const id = this.unique().slice(0, 32);
    const { generation } = this.machine;
    const common = { name: { workload, volume, ordinal: 0 }, generation, timeMs: this.nowMs };
    const steps = [
      { kind: 'create', id, key: new Secret(utf8(id)) },
      { kind: 'ready', id, sizeBytes: 2 ** 30 },
    ] as const;
    for (const request of steps) this.#apply({ kind: 'use-volume', ...common, request });
  }

  createTransitKey(workload: string, name: string): void {
    const material = {
      key: new Secret(new Uint8Array(32)),
      salt: transitSaltOf(this.machine, workload, name),
    };
    this.#apply({ kind: 'create-transit-key', workload, name, ...material, timeMs: this.nowMs });
  }

  /** What `--delete-data` does. */
  purge(): void {
    this.#apply({ kind: 'purge', ...this.#approved(), items: unusedItems(this.machine) });
  }

  /** @param text the arguments of `witan rotate` */
  rotate(text: string): void {
    const isNewSeed = text === 'seed activate';
    const step = rotationOfText(isNewSeed ? `${text} ${this.#nextSeed()}` : text);
    if (step === undefined) throw new Error(`not a rotation step: ${text}`);
    this.#apply({
      kind: 'rotate',
      ...this.#approved(),
      number: this.machine.rotations.count,
      step,
      certificates: Array.from({ length: certificateCountOf(step) }, () => utf8(this.unique())),
      ...(isNewSeed && { seed: { linkSignature: signature, recoveryHeader: undefined } }),
    });
  }

  replaceMembers(): void {
    const { machine } = this;
    for (const slot of SLOTS) {
      const next = incarnationOf(slot, machine.appliedIndex);
      const members = machine.members.map((one) => (one.slot === next.slot ? next : one));
      const voters = members.map(({ nodeId }) => nodeId);
      const change = { voters, votersOutgoing: [], learners: [], added: [next] };
      machine.applyMembership(machine.appliedIndex + 1, change);
    }
    this.useVersion(machine.versions.inUse);
  }

  /** Continues from a snapshot. @returns its size in bytes */
  restart(): number {
    const snapshot = this.machine.encodeSnapshot();
    this.machine = StateMachine.decodeSnapshot(snapshot, this.#options);
    return snapshot.byteLength;
  }

  #nextSeed(): Sha256Hex {
    const { machine } = this;
    const next = {
      number: machine.rotations.seeds.number + 1,
      historyPublicKey: utf8(this.unique()),
    };
    const digest = this.unique();
    const commitment = seedCommitment(
      { ...next, clusterId: machine.clusterId, seedDigest: digest },
      crypto,
    );
    const holders = machine.members.map(({ incarnation }) => incarnation).toSorted();
    this.#apply({ kind: 'seed-candidate', candidate: { ...next, digest, commitment, holders } });
    return commitment;
  }

  #approved(): Pick<
    Command & { kind: 'rotate' },
    'requestKey' | 'previousTransition' | 'approvals' | 'timeMs'
  > {
    const { appliedIndex, head } = this.machine;
    return {
      requestKey: key(appliedIndex),
      previousTransition: head,
      approvals,
      timeMs: this.nowMs,
    };
  }

  #apply(command: Command): CommandResult {
    const { machine } = this;
    const { result } = machine.apply(machine.appliedIndex + 1, encodeCommand(command), crypto);
    if (!isAccepted(result)) throw new Fault(`${command.kind}: ${JSON.stringify(result)}`);
    return result;
  }
}
