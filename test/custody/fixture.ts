/**
 * Real processes on simulated hardware. Owners have run a cluster with a sealing provider, and have
 * retired a build. The host has kept disks and one member from before that, and launches whatever
 * it likes. Each process that it launches reports which seeds and shares reach its memory.
 */
import { createHash, createPrivateKey } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { toHex } from '@witan/core';
import {
  clientOf,
  copyInUse,
  freePorts,
  readReferenceValues,
  runWitan,
  type Deployment,
} from '@witan/devcluster';
import { encodeShare, openShare, ShareCollector } from '@witan/keys';
import { PROGRAMS, REPOSITORY_ROOT, type ProgramSpec } from '@witan/tee-sim';
import { until } from '@witan/suite/until';
import { deploy } from '../support/deployment.ts';
import { startGatedProvider, type GatedProvider } from './provider.ts';

/** The owners accept `current` alone. The other two differ from it in their configuration. */
export type Build = 'current' | 'retired' | 'unlisted';
type Party = 'owners' | 'stranger';

/** Data directories, by the number of their slot. */
export type Disks = readonly string[];

/** A process that the host has launched. */
export interface Guest {
  readonly name: string;
  readonly build: Build;
  readonly address: string;
  readonly data: string;
  readonly log: () => Promise<string>;
  readonly signal: (signal: 'SIGSTOP' | 'SIGCONT') => Promise<void>;
  readonly kill: () => Promise<void>;
  /** Set for those that founded the stranger's cluster, before its seed could be watched. */
  isStrangers: boolean;
}

const ENTRY = 'test/custody/watched-main.ts';
const WATCHED: ProgramSpec = {
  name: 'coordinator-watched',
  entry: ENTRY,
  files: [...(PROGRAMS.find(({ name }) => name === 'coordinator')?.files ?? []), ENTRY],
  root: REPOSITORY_ROOT,
};
export const WAIT_MS = 90_000;

/** Waits until a process has logged this text. */
export async function logged(guest: Pick<Guest, 'name' | 'log'>, text: string): Promise<void> {
  const isLogged = async (): Promise<boolean> => (await guest.log()).includes(text);
  await until(`"${text}" from ${guest.name}`, WAIT_MS, isLogged, 100);
}

/** Addresses for the three slots of a new group of processes. */
export async function freeAddresses(): Promise<readonly string[]> {
  return (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
}

export class CustodyFixture {
  readonly provider: GatedProvider;
  readonly deployment: Deployment;
  /** From when the manifest listed the retired build. */
  oldDisks: Disks = [];
  /** From after the retirement. Slot 2 missed it: its process still runs, and is cut off. */
  newDisks: Disks = [];
  readonly #directory: string;
  readonly #secrets = new Map<string, string>();
  readonly #guests: Guest[] = [];
  #count = 0;

  private constructor(directory: string, provider: GatedProvider, deployment: Deployment) {
    this.#directory = directory;
    this.provider = provider;
    this.deployment = deployment;
  }

  /** Plays the owners' history in an empty directory. The default provider is Vault's. */
  static async open(directory: string, given?: GatedProvider): Promise<CustodyFixture> {
    const provider = given ?? (await startGatedProvider(join(directory, 'token')));
    const settings = { sealing: provider.settings, coordinator: WATCHED, relays: true };
    let fixture: CustodyFixture | undefined;
    try {
      fixture = new CustodyFixture(directory, provider, await deploy(directory, settings));
      await fixture.#playHistory();
      return fixture;
    } catch (error) {
      await (fixture ?? provider).close();
      throw error;
    }
  }

  /** Starts a process for a slot on a copy of that slot's disks, and waits until it listens. */
  async launch(
    build: Build,
    slot: number,
    addresses: readonly string[],
    ...disks: readonly Disks[]
  ): Promise<Guest> {
    const { cluster } = this.deployment;
    const { tee } = cluster;
    this.#count += 1;
    const name = `${build}-${this.#count}`;
    const [data, logFile] = [join(this.#directory, name), join(this.#directory, `${name}.log`)];
    await mkdir(data, { mode: 0o700 });
    for (const from of disks) await copyInUse(from[slot] ?? '', data);
    const address = addresses[slot] ?? '';
    const { guestId } = await cluster.launchReplica({
      program: WATCHED,
      initdata: await this.#initdataOf(build),
      chip: this.provider.isOpen() ? `chip-witan-${slot}` : `chip-host-${slot}`,
      slot: `witan-${slot}`,
      listen: address,
      peers: addresses.map((one, at) => `witan-${at}=${one}`).join(),
      data,
      env: { WATCHED_SECRETS: [...this.#secrets].map((entry) => entry.join('=')).join() },
      log: logFile,
    });
    const kill = async (): Promise<void> => {
      // It may have ended by itself.
      await tee.signal(guestId, 'SIGKILL').catch(() => undefined);
      await tee.wait(guestId);
    };
    const log = (): Promise<string> => readFile(logFile, 'utf8');
    const signal: Guest['signal'] = (which) => tee.signal(guestId, which);
    const guest = { name, build, address, data, log, signal, kill, isStrangers: false };
    this.#guests.push(guest);
    await logged(guest, 'listening');
    return guest;
  }

  /** The host founds a cluster of the current build, under a manifest that lists its own guest. */
  async foundStrangers(addresses: readonly string[]): Promise<readonly Guest[]> {
    const members = await Promise.all([0, 1, 2].map((at) => this.launch('current', at, addresses)));
    const home = join(this.#directory, `stranger-${this.#count}`);
    const { witan } = this.deployment;
    await witan(['owner', 'create', '--name', 'mallory', '--out', home]);
    const publicKey = await readFile(join(home, 'mallory.pub.pem'), 'utf8');
    const owners = [{ name: 'mallory', publicKey, roles: ['update', 'recovery'] }];
    const manifest = await this.#manifestOf(['current', 'unlisted'], { owners });
    const key = join(home, 'mallory.key.pem');
    const options = ['--endpoint', addresses.join(), '--config-dir', home, '--timeout', '90'];
    await witan(['set', '--manifest', manifest, '--owner-key', key, ...options]);
    for (const member of members) {
      member.isStrangers = true;
      await logged(member, '"seed wrapped"');
    }
    await this.#watchSecrets('stranger', addresses, key);
    return members;
  }

  /** The owner runs `witan recover` wherever the host leads her, whatever comes of it. */
  async recoverAt({ address }: Pick<Guest, 'address'>): Promise<void> {
    const share = ['--share', join(this.#directory, 'alice.share.jwe')];
    const key = ['--key', this.deployment.ownerKeyFile];
    const options = [...this.deployment.optionsAt(address), '--timeout', '5'];
    await runWitan(['recover', ...share, ...key, ...options]);
  }

  /** Ends the processes that the host has launched. @returns what they held against I12 */
  async judge(): Promise<readonly string[]> {
    const violations: string[] = [];
    for (const guest of this.#guests.splice(0)) {
      await guest.kill();
      const held = [...(await guest.log()).matchAll(/^HOLDS (\S+)$/gm)].map(
        ([, name = '']) => name,
      );
      const owners = held.filter((name) => name.startsWith('owners-'));
      if (owners.length === 0) continue;
      const what = `${guest.name} holds ${owners.join(' and ')}`;
      if (guest.build !== 'current') violations.push(`${what}, and its build is not accepted`);
      if (guest.isStrangers || held.length > owners.length) {
        violations.push(`${what}, and belongs to the stranger's cluster`);
      }
    }
    return violations;
  }

  async close(): Promise<void> {
    await this.deployment.cluster.shutdown();
    await this.provider.close();
  }

  async #playHistory(): Promise<void> {
    const { cluster, witan, set, ownerKeyFile, options } = this.deployment;
    const slots = cluster.slots.map(({ slot }) => ({
      name: slot,
      log: () => readFile(cluster.layout.log(slot), 'utf8'),
    }));
    for (const slot of slots) await logged(slot, '"seed wrapped"');
    await set(await this.#manifestOf(['current', 'retired']));
    for (const slot of slots) await logged(slot, '"generation":2');
    await witan(['share', 'get', '--owner', 'alice', '--out', this.#directory, ...options]);
    await this.#watchSecrets('owners', cluster.endpoints, ownerKeyFile);
    this.oldDisks = await this.#copyDisks('old');
    cluster.relays.get('witan-2')?.cut();
    await set(await this.#manifestOf(['current']));
    for (const slot of slots.slice(0, 2)) await logged(slot, '"generation":3');
    for (const { name } of slots.slice(0, 2)) await cluster.killSlot(name);
    this.newDisks = await this.#copyDisks('new');
  }

  async #copyDisks(name: string): Promise<Disks> {
    const { layout, slots } = this.deployment.cluster;
    const copies = slots.map(async ({ slot }) => {
      const copy = join(this.#directory, `${name}-${slot}`);
      await copyInUse(layout.data(slot), copy);
      return copy;
    });
    return await Promise.all(copies);
  }

  /** Opens the one share of a cluster, and with it the seed, as only its owner can. */
  async #watchSecrets(party: Party, endpoints: readonly string[], keyFile: string): Promise<void> {
    const client = await clientOf(this.deployment.cluster, endpoints);
    const answer = await client.getDeployment().finally(() => client.close());
    const header = answer.kind === 'settled' ? answer.recoveryHeader : undefined;
    if (header?.shares[0] === undefined) throw new Error(`no share was dealt to the ${party}`);
    const share = await openShare(header.shares[0].jwe, createPrivateKey(await readFile(keyFile)));
    const collector = new ShareCollector(header);
    collector.add(encodeShare(share));
    this.#secrets.set(`${party}-share`, toHex(share.value.expose()));
    this.#secrets.set(`${party}-seed`, toHex(collector.open().expose()));
  }

  /** The other builds have no provider, and accept the current build as a peer. */
  async #initdataOf(build: Build): Promise<Uint8Array> {
    const { cluster } = this.deployment;
    const current = await readFile(cluster.layout.initdata);
    if (build === 'current') return current;
    const { coordinators: peers } = await readReferenceValues(cluster);
    const document = { ...(JSON.parse(current.toString()) as object), sealing: undefined, peers };
    // Indentation is enough to tell the two apart: the hardware measures the bytes.
    return Buffer.from(JSON.stringify(document, null, build === 'retired' ? 1 : 2));
  }

  /** Writes the owners' manifest with these builds. @returns its path */
  async #manifestOf(builds: readonly Build[], change: object = {}): Promise<string> {
    const { manifestFile, cluster } = this.deployment;
    const [values] = (await readReferenceValues(cluster)).coordinators as readonly object[];
    const entries = builds.map(async (build) => {
      const hash = createHash('sha256').update(await this.#initdataOf(build));
      return { ...values, hostData: hash.digest('hex') };
    });
    const manifest = JSON.parse(await readFile(manifestFile, 'utf8')) as object;
    const file = join(this.#directory, `${builds.join('-')}.json`);
    const coordinators = await Promise.all(entries);
    await writeFile(file, JSON.stringify({ ...manifest, coordinators, ...change }));
    return file;
  }
}
