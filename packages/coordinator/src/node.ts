/**
 * Wires up one Coordinator: evidence, channel, replica and services. All adapters are chosen here.
 */
import { parseReferenceValues } from '@witan/attestation';
import { proveWith, type EvidenceProvider } from '@witan/evidence';
import { fromHex, type ClusterId } from '@witan/core';
import {
  createIncarnationIdentity,
  nodeCrypto,
  nodeRandom,
  systemClock,
  usesProcessorKey,
  type IncarnationIdentity,
} from '@witan/keys';
import { rememberingParser, type FloorCheckpoint, type ParseManifest } from '@witan/manifest';
import { Replica, type PeerIdentity, type Phase } from '@witan/replica';
import { nodeIdOf, STATE_VERSION } from '@witan/state-machine';
import type { EventLog, Metrics } from '@witan/telemetry';
import {
  createAttestedServer,
  type AttestedServer,
  type ChannelIdentity,
  type ChannelProver,
} from '@witan/transport';
import { CallStore } from './calls/store.ts';
import { capacityFor, memoryGauges } from './capacity.ts';
import { withAddresses, type CoordinatorConfig } from './config.ts';
import { CoordinatorError } from './errors.ts';
import { KeeperAccess } from './floor/access.ts';
import { floorGauges, CheckpointWriter } from './floor/checkpoint-writer.ts';
import { OldPods } from './evidence/old-pods.ts';
import { watchFirstManifest } from './first-owners.ts';
import { checkSlots, parseInitdata, readUnmeasured, type CoordinatorInitdata } from './initdata.ts';
import { openKeyBroker } from './key-broker/listener.ts';
import { nodeScheduler } from './scheduler.ts';
import { VERSION } from './version.ts';
import { LeaderCommands } from './commands/leader-commands.ts';
import { parseInTurns } from './commands/parse-in-turns.ts';
import { historyPublicKey } from './commands/seed-parts.ts';
import { awaitEndorsements } from './services/await-endorsements.ts';
import { endorsementService } from './services/endorsements.ts';
import { endorsementsOf, withKept, type ReplicaEndorsements } from './evidence/endorsements.ts';
import { ActiveManifest } from './evidence/active-manifest.ts';
import { Reverification } from './evidence/reverification.ts';
import { Rules, type PeerClaims } from './evidence/rules.ts';
import {
  checkMeasured,
  collectSelfEvidence,
  logSelf,
  type CoordinatorTee,
  type SelfEvidence,
} from './evidence/self.ts';
import { RefusedAttestations } from './evidence/refused.ts';
import { channelLog } from './monitoring/channel-log.ts';
import { eventLog } from './monitoring/event-log.ts';
import { observeLimits, replicaGauges } from './monitoring/gauges.ts';
import type { OperatorsPort } from './monitoring/http-server.ts';
import { viewOf, type ReplicaView } from './monitoring/view.ts';
import { attestedPeers } from './peers/attested-peers.ts';
import { PeerNetwork } from './peers/network.ts';
import { BackupCoverage } from './recovery/backup-coverage.ts';
import { PendingRestore } from './recovery/pending-restore.ts';
import { recoveryPorts } from './recovery/ports.ts';
import { recordProcessorKey } from './services/rotation-due.ts';
import { sealingGauges, seedWrappingOf, type SeedWrapping } from './sealing/seed-wrapping.ts';
import type { KeyDevice } from './sealing/snp-device.ts';
import { servicesByRole } from './services/by-role.ts';
import { measured } from './services/measured.ts';
import { refuseUnlistedMembers } from './services/refusals.ts';
import { ClockWatch } from './services/clock-watch.ts';
import { clusterOf, type ServiceContext } from './services/context.ts';
import { rememberRevocations } from './services/trust/revocations.ts';
import { handOver, waitUntilSafe } from './services/hand-over.ts';
import { quorumGuard } from './services/write/quorum-guard.ts';
import { Signing } from './services/trust/signing.ts';
import { TrustWatch } from './services/trust/trust-watch.ts';
import { Writer } from './services/write/writer.ts';
import { openDataDirectory, type DataDirectory } from './storage/data-directory.ts';
import { formerLogReader } from './storage/reusable-log.ts';
import { SlotStorage } from './storage/slot-storage.ts';
import { VolumeWatch } from './storage/volume-watch.ts';

/** Interval for polling the volume's free space, in milliseconds. */
const VOLUME_POLL_INTERVAL_MS = 1_000;

/** Attestation settings shared by this replica's incoming and outgoing channels. */
interface ChannelParts {
  readonly identity: ChannelIdentity;
  readonly prover: ChannelProver;
}

export interface NodeOptions {
  readonly config: CoordinatorConfig;
  readonly evidenceProvider: EvidenceProvider<CoordinatorTee>;
  readonly keyDevice?: KeyDevice | undefined;
  readonly profile: 'production' | 'development';
  readonly log: EventLog;
  readonly counters: Metrics;
  /** The process must exit: it was replaced, or cannot continue safely. */
  readonly onEnd: (
    end: { readonly kind: 'removed' } | { readonly kind: 'fatal'; readonly error: unknown },
  ) => void;
}

export interface CoordinatorNode {
  readonly port: number;
  readonly identity: PeerIdentity;
  /** The current status for operators. */
  view(): ReplicaView;
  /** Resolves when the cluster has quorum without this replica, or after the timeout. */
  waitUntilSafe(timeoutMs: number): Promise<void>;
  /** Transfers leadership if this replica is the leader, then stops. */
  stop(): Promise<void>;
}

/** @throws CodedError with the next step to take */
export async function startNode(given: NodeOptions): Promise<CoordinatorNode> {
  const { evidenceProvider, profile } = given;
  const { initdataFile, allowOldTdxKernel } = given.config;
  const bytes = await readUnmeasured(initdataFile);
  const hardware = { provider: evidenceProvider, crypto: nodeCrypto, allowOldTdxKernel };
  const { evidence } = await checkMeasured(bytes, hardware);
  const initdata = parseInitdata(bytes);
  const config = withAddresses(given.config, initdata.slots);
  const options = { ...given, config };
  checkSlots(config, initdata);
  const opened = endorsementsOf({
    settings: config.endorsements,
    profile,
    developmentRoots: initdata.developmentRoots,
    log: options.log,
  });
  const endorsements = withKept(opened, evidence, config.dataDirectory, options.log);
  const identity = createIncarnationIdentity();
  const directory = await openDataDirectory(config.dataDirectory, identity.id);
  try {
    const { kept } = endorsements;
    await kept?.start();
    if (kept) await awaitEndorsements(kept, evidenceProvider, initdata.firstOwners, options);
    const provider = endorsements.provider(evidenceProvider);
    const self = await collectSelfEvidence({
      ...hardware,
      provider,
      initdata,
      profile,
      clock: systemClock,
    });
    logSelf(options.log, self);
    return await new Wiring(options, endorsements, initdata, self, identity, directory).start();
  } catch (error) {
    endorsements.close();
    await endorsements.kept?.stop();
    await directory.release();
    throw error;
  }
}

/**
 * The parts of a Coordinator, constructed in dependency order: storage, peer rules, peer
 * connections, the replica, the services, and finally the server.
 */
class Wiring {
  readonly #options: NodeOptions;
  readonly #event: ReturnType<typeof eventLog>;
  readonly #endorsements: ReplicaEndorsements;
  readonly #peer: PeerIdentity;
  readonly #active = new ActiveManifest();
  readonly #volume: VolumeWatch;
  readonly #clocks: ClockWatch;
  readonly #storage: SlotStorage;
  readonly #sealing: SeedWrapping | undefined;
  readonly #signing = new Signing(systemClock);
  readonly #capacity = capacityFor(process.constrainedMemory());
  readonly #trustWatch: TrustWatch = new TrustWatch(this.#capacity.watchesMax, async () => {
    const revocations = this.#services.revocationsOf(clusterOf(this.#services));
    await revocations.prepare();
    return revocations.current().listsLeftOut === 0;
  });
  readonly #floor: CheckpointWriter | undefined;
  readonly #rules: Rules;
  readonly #network: PeerNetwork;
  readonly #commands: LeaderCommands;
  readonly #replica: Replica;
  readonly #services: ServiceContext;
  readonly #server: AttestedServer<PeerClaims>;
  readonly #reverification: Reverification;
  readonly #directory: DataDirectory;
  readonly #checkFirstManifest: ReturnType<typeof watchFirstManifest>;
  /** Generation and digest of the manifest against which peers were last appraised. */
  #verifiedAgainst = '0 ';
  #phase: Phase = 'discovering';
  #keyBroker: OperatorsPort | undefined;

  constructor(
    options: NodeOptions,
    endorsements: ReplicaEndorsements,
    initdata: CoordinatorInitdata,
    self: SelfEvidence,
    identity: IncarnationIdentity,
    directory: DataDirectory,
  ) {
    const { config, log, counters } = options;
    this.#options = options;
    this.#event = eventLog(options);
    this.#endorsements = endorsements;
    this.#directory = directory;
    this.#peer = {
      nodeId: nodeIdOf(identity.id),
      slot: config.slot,
      incarnation: identity.id,
      address: config.peers.get(config.slot) ?? '',
      version: STATE_VERSION,
    };
    const reports = { dataDirectory: config.dataDirectory, log, counters };
    this.#volume = new VolumeWatch(reports, () => this.#active.cluster, VOLUME_POLL_INTERVAL_MS);
    const incarnation = identity.id;
    this.#storage = new SlotStorage({ directory, volume: this.#volume, incarnation, log });
    this.#sealing = this.#createSealing(initdata);
    const { firstOwners } = initdata;
    this.#checkFirstManifest = watchFirstManifest(firstOwners, nodeCrypto, (error) => {
      options.onEnd({ kind: 'fatal', error });
    });
    this.#floor = this.#createFloor(initdata);
    this.#rules = this.#createRules(initdata, self);
    const channel: ChannelParts = {
      identity: {
        privateKeyPem: identity.tlsKeyPem,
        certificatePem: identity.tlsCertificatePem,
        spkiDer: identity.spkiDer,
      },
      prover: this.#createProver(),
    };
    this.#network = this.#createNetwork(channel);
    const parseManifest = rememberingParser({ parseReferenceValues, crypto: nodeCrypto });
    this.#commands = new LeaderCommands({
      crypto: nodeCrypto,
      parseManifest,
      clock: systemClock,
      firstOwners,
    });
    this.#replica = this.#createReplica(initdata, parseManifest);
    this.#active.follow(this.#replica);
    const context = this.#createContext(initdata, self, parseManifest);
    this.#services = { ...context, initdata: initdata.bytes, firstOwners };
    this.#observeGauges();
    this.#clocks = new ClockWatch({
      cluster: () => this.#replica.cluster,
      read: (peer) => this.#network.readClock(peer),
      clock: systemClock,
      log,
    });
    this.#server = this.#createServer(channel);
    this.#reverification = this.#createReverification();
  }

  #createProver(): ChannelProver {
    const provider = this.#endorsements.provider(this.#options.evidenceProvider);
    const prove = proveWith(provider, (presented) => {
      this.#rules.recordOwn(presented);
      this.#endorsements.kept?.recordOwn(presented.evidence);
    });
    return { evidenceTypes: [provider.kind], prove };
  }

  #createReverification(): Reverification {
    return new Reverification(this.#options, [
      () => this.#network.reverify(),
      (cause) =>
        this.#server.reverifyConnections(
          ({ claims }) => cause === 'manifest' && this.#rules.carryOver(claims) !== undefined,
        ),
    ]);
  }

  #observeGauges(): void {
    const { counters } = this.#options;
    counters.observe(() => replicaGauges(this.#services, this.#volume.isWaiting));
    observeLimits(this.#services);
    counters.observe(() => memoryGauges(this.#capacity, this.#volume.stateBytes));
    counters.observe(() => sealingGauges(this.#sealing?.state()));
    counters.observe(() => this.#endorsements.kept?.gauges() ?? {});
    counters.observe(() => floorGauges(this.#floor?.state()));
  }

  async start(): Promise<CoordinatorNode> {
    const { config, log } = this.#options;
    const { port } = await this.#server.listen(config.listen);
    try {
      this.#keyBroker =
        config.keyBroker &&
        (await openKeyBroker(this.#services, config.keyBroker, log, this.#server.memory));
    } catch (error) {
      await this.#server.close();
      throw error;
    }
    log.info('listening', {
      port,
      incarnation: this.#peer.incarnation,
      sealedStateFound: this.#directory.holdsSealedState,
    });
    this.#replica.start();
    this.#reverification.start();
    this.#endorsements.kept?.shareWith({
      hasManifest: () => this.#active.generation > 0,
      list: () => this.#otherMembers(),
      send: (member, items) => this.#network.sendEndorsements(member, items),
    });
    return {
      port,
      identity: this.#peer,
      view: () => viewOf(this.#services, this.#volume.isWaiting),
      waitUntilSafe: (timeoutMs) => waitUntilSafe(this.#services, timeoutMs, this.#event),
      stop: () => this.#stop(),
    };
  }

  #otherMembers(): readonly PeerIdentity[] {
    return this.#replica.cluster?.members().filter(({ slot }) => slot !== this.#peer.slot) ?? [];
  }

  #createFloor({ floorKeeper: settings }: CoordinatorInitdata): CheckpointWriter | undefined {
    if (settings === undefined) return undefined;
    return new CheckpointWriter({
      settings,
      access: new KeeperAccess(settings),
      slot: this.#peer.slot,
      sign: (cluster, writtenBy) => this.#signing.keptMark(cluster, writtenBy),
      crypto: nodeCrypto,
      scheduler: nodeScheduler,
      onEvent: this.#event,
      onSuperseded: (by) => {
        this.#options.onEnd({ kind: 'fatal', error: superseded(by) });
      },
    });
  }

  #createRules({ peers: listed }: CoordinatorInitdata, self: SelfEvidence): Rules {
    const { source } = this.#endorsements;
    return new Rules({
      self,
      listed,
      refused: new RefusedAttestations(this.#options.counters, systemClock),
      manifest: () => this.#active.manifest,
      generation: () => this.#active.generation,
      profile: this.#options.profile,
      crypto: nodeCrypto,
      clock: systemClock,
      ...(source === undefined ? {} : { endorsements: source }),
    });
  }

  #createNetwork(channel: ChannelParts): PeerNetwork {
    return new PeerNetwork({
      self: this.#peer,
      addresses: this.#options.config.peers,
      connect: attestedPeers({
        ...channel,
        verifier: () => this.#rules.replicaVerifier(),
      }),
      cluster: () => this.#active.cluster,
      members: () => this.#active.cluster?.members() ?? [],
      onLost: (peer, loss) => this.#active.cluster?.reportUnreachable(peer, loss),
      onEvent: this.#event,
    });
  }

  #createReplica(initdata: CoordinatorInitdata, parseManifest: ParseManifest): Replica {
    const { earlier, holdsSealedState } = this.#directory;
    return new Replica({
      setManifest: (machine, seed, next) => this.#commands.setManifest(machine, seed, next),
      self: this.#peer,
      slots: initdata.slots,
      holdsSealedState,
      peers: this.#network,
      appraisal: this.#rules,
      send: (to, messages, lane) => this.#network.send(to, messages, lane),
      sendSnapshot: (to, parcel) => this.#network.sendSnapshot(to, parcel),
      openKeyring: (seed, clusterId, epoch) => this.#storage.openKeyring(seed, clusterId, epoch),
      recovery: recoveryPorts({
        directories: earlier,
        incarnation: this.#peer.incarnation,
        onEvent: this.#event,
        firstOwners: initdata.firstOwners,
        providerSeeds: this.#sealing?.seeds,
        floorKeeper: this.#floor?.read,
      }),
      ...(this.#floor === undefined ? {} : { claimEpoch: this.#floor.claimEpoch }),
      openDurableLog: (seed, clusterId, epoch) => this.#storage.openJournal(seed, clusterId, epoch),
      readFormerLog: formerLogReader({ earlier, onEvent: this.#event }),
      historyPublicKey,
      crypto: nodeCrypto,
      random: nodeRandom,
      machine: { parseManifest },
      scheduler: nodeScheduler,
      onEvent: this.#event,
      onChange: () => {
        this.#changed();
      },
      fatal: (error) => {
        this.#options.onEnd({ kind: 'fatal', error });
      },
    });
  }

  #createSealing({ sealing }: CoordinatorInitdata): SeedWrapping | undefined {
    return seedWrappingOf(sealing, {
      ...this.#options,
      ...(usesProcessorKey(sealing) && { beforeWrap: () => recordProcessorKey(this.#services) }),
      earlier: [...this.#directory.earlier],
      scheduler: nodeScheduler,
      onEvent: this.#event,
    });
  }

  #createContext(
    initdata: CoordinatorInitdata,
    self: SelfEvidence,
    parseManifest: ParseManifest,
  ): Omit<ServiceContext, 'initdata'> {
    const { restoreBackup } = this.#options.config;
    return {
      crypto: nodeCrypto,
      parseManifest,
      clock: systemClock,
      replica: this.#replica,
      restore: new PendingRestore(this.#replica, initdata.firstOwners !== undefined, restoreBackup),
      backups: new BackupCoverage(),
      capacity: this.#capacity,
      writer: new Writer({
        cluster: () => this.#replica.cluster,
        commands: this.#commands,
        network: this.#network,
        scheduler: nodeScheduler,
        keepQuorum: quorumGuard(this.#rules),
        checkFirstManifest: async (cluster, bytes) =>
          refuseUnlistedMembers(this.#services, cluster, await parseInTurns(parseManifest, bytes)),
        acknowledge: this.#floor?.acknowledge.bind(this.#floor),
      }),
      signing: this.#signing,
      revocationsOf: rememberRevocations(systemClock),
      trustWatch: this.#trustWatch,
      connections: () => ({
        used: this.#server.connections().length,
        limit: this.#capacity.connectionsMax,
      }),
      oldPods: new OldPods(),
      calls: new CallStore({
        mesh: () => this.#active.manifest?.mesh,
        peers: () => this.#otherMembers(),
        copy: (peer, after) => this.#network.copyCalls(peer, after),
        clock: systemClock,
      }),
      rules: this.#rules,
      slot: this.#peer.slot,
      network: this.#network,
      counters: this.#options.counters,
      version: VERSION,
      sealing: () => this.#sealing?.state(),
      floor: () => this.#floor?.state(),
      raiseFloor: this.#floor?.raise.bind(this.#floor),
      simulatedSelf: self.claims.simulated,
    };
  }

  #createServer(channel: ChannelParts): AttestedServer<PeerClaims> {
    const { replica, initializer, client } = servicesByRole(this.#services);
    const { counters } = this.#options;
    const { kept } = this.#endorsements;
    const shared = endorsementService(kept, this.#services.firstOwners, this.#active);
    const services = {
      replica: [...replica, shared],
      initializer: initializer.map((service) => measured(service, counters)),
      client: [...client, shared].map((service) => measured(service, counters)),
    };
    return createAttestedServer<PeerClaims>({
      ...channel,
      verifiers: {
        replica: this.#rules.replicaVerifier(),
        initializer: this.#rules.workloadVerifier(),
      },
      clock: systemClock,
      // Clients send no share to a replica that names another cluster than the backup's.
      helloClusterId: () =>
        this.#services.restore.isWaiting
          ? undefined
          : idBytesOf(this.#replica.cluster?.clusterId ?? this.#replica.boundTo),
      services: (peer) => services[peer.role],
      limits: { connectionsMax: this.#capacity.connectionsMax },
      onEvent: channelLog({
        ...this.#options,
        onListenerFailed: (error) => {
          this.#options.onEnd({ kind: 'fatal', error });
        },
      }),
    });
  }

  /** Reacts to a change of the replica's phase or state. */
  #changed(): void {
    const phase = this.#replica.phase();
    if (phase !== this.#phase) this.#event('phase changed', { phase });
    this.#phase = phase;
    if (phase === 'removed') {
      this.#options.onEnd({ kind: 'removed' });
      return;
    }
    const { cluster, settledCluster, manifest, generation } = this.#active;
    const { claims } = this.#storage;
    if (cluster !== undefined) this.#checkFirstManifest(cluster.state.machine);
    if (cluster !== undefined) claims?.stateChanged(cluster.state.machine);
    this.#sealing?.changed(settledCluster, claims);
    this.#floor?.changed(cluster);
    this.#trustWatch.changed(cluster?.state.machine, cluster?.leader() !== undefined);
    const digest = manifest?.digest ?? '';
    if (`${generation} ${digest}` !== this.#verifiedAgainst) {
      this.#verifiedAgainst = `${generation} ${digest}`;
      this.#event('manifest in force', { generation, digest });
      this.#reverification.now('manifest');
    }
    this.#storage.dropEarlier(phase, cluster);
  }

  async #stop(): Promise<void> {
    this.#reverification.stop();
    this.#clocks.stop();
    this.#services.calls.stop();
    this.#services.restore.drop();
    await handOver(this.#replica.cluster);
    this.#keyBroker?.close();
    await this.#replica.stop();
    this.#trustWatch.stop();
    this.#network.close();
    await this.#server.close();
    this.#sealing?.stop();
    this.#floor?.stop();
    this.#endorsements.close();
    await this.#endorsements.kept?.stop();
    await this.#storage.close();
  }
}

function idBytesOf(clusterId: ClusterId | undefined): Uint8Array | undefined {
  return clusterId === undefined ? undefined : fromHex(clusterId);
}

function superseded({ mark, writtenBy }: FloorCheckpoint): CoordinatorError {
  return new CoordinatorError('COORDINATOR_SUPERSEDED', {
    fields: { epoch: mark.epoch, index: mark.commitIndex, writtenBy },
  });
}
