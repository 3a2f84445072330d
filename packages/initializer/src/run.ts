/**
 * The initializer program: attests this pod, verifies the Coordinator, then fetches and writes the
 * certificate and secrets. By default it retries indefinitely, because an owner may set the
 * manifest or add this pod to it at any time.
 */
import { createHash, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { configDigestFor, encodeEvidence, readConfigDigestUnverified } from '@witan/attestation';
import type { EvidenceProvider } from '@witan/evidence';
import {
  backoffMs,
  ClientError,
  createClient,
  isTrustFailure,
  pause,
  type Client,
  type ClientEvent,
  type Credentials,
} from '@witan/client';
import { bytesEqual, CodedError, explainError, toHex } from '@witan/core';
import { nodeRandom, systemClock } from '@witan/keys';
import { standaloneReportData } from '@witan/transport';
import {
  allowsOldTdxKernel,
  developmentRootsOf,
  openEndorsements,
  requireLocalConfigId,
  type EndorsementEvent,
  type ProgramEndorsements,
} from '@witan/evidence';
import { openAnnouncer, type Announcer } from './announcer.ts';
import { copyChecked, type ContentPlaces } from './contents.ts';
import { InitializerError } from './errors.ts';
import { removeOldVersions, writeOutput, type OutputPlace } from './files.ts';
import { openGate, waitForGate } from './gate.ts';
import { parseWorkloadInitdata, readUnmeasured, type WorkloadInitdata } from './initdata.ts';
import { launcherFile } from './launcher.ts';
import { podOrdinal } from './ordinal.ts';
import { outputFiles, secretFiles, trustFiles } from './output.ts';
import { OwnCluster } from './own-cluster.ts';
import { dueInMs, keepRenewed } from './renew.ts';
import { INITIALIZER_USAGE, parseSettings, type Settings } from './settings.ts';
import { VOLUME_PLACES, type VolumePlaces } from './volumes/claims.ts';
import { requireDeviceMapper } from './volumes/device-mapper.ts';
import { holderProof } from './volumes/gate.ts';
import { runSidecar } from './volumes/sidecar.ts';

/** Kinds of evidence that an initializer may run on. */
type InitializerTee = 'snp' | 'tdx';

/** The options of `run`. */
export interface RunOptions {
  /** Command-line arguments, without the program name. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly evidenceProvider: EvidenceProvider<InitializerTee>;
  /** `production` accepts no development root, whatever the initdata lists (I11). */
  readonly profile: 'production' | 'development';
  readonly stdout?: (text: string) => void;
  readonly stderr?: (text: string) => void;
  /** Stops waiting; SIGTERM and SIGINT do the same. */
  readonly signal?: AbortSignal;
  /** Directories of the volumes to verify. Default: the mounts that `witan generate` adds. */
  readonly contentPlaces?: ContentPlaces;
  /** Paths of encrypted volumes. Default: those that `witan generate` adds. */
  readonly volumePlaces?: VolumePlaces;
}

const EXIT_OK = 0;
const EXIT_GAVE_UP = 1;
const EXIT_SETTINGS = 2;
const EXIT_REFUSED = 3;
/** Errors that no setting has caused. */
const FAILURES: ReadonlySet<unknown> = new Set([
  'INITIALIZER_OUTPUT_FAILED',
  'INITIALIZER_VOLUME_IO_FAILED',
  'INITIALIZER_VOLUME_TOOL_FAILED',
]);
/** Timeout of one operation. It is long because a restarting node pool queues up requests. */
const ATTEMPT_MS = 120_000;
const BACKOFF = { minMs: 500, maxMs: 15_000 };
const SELF_LABEL = 'witan/v1/initializer-self';

/** Runs until the credentials are written or a permanent error occurs. Never rejects. */
export async function run(options: RunOptions): Promise<number> {
  const stdout = options.stdout ?? ((text) => process.stdout.write(text));
  const stderr = options.stderr ?? ((text) => process.stderr.write(text));
  const stop = new AbortController();
  const onSignal = (): void => {
    stop.abort();
  };
  process.on('SIGTERM', onSignal);
  process.on('SIGINT', onSignal);
  options.signal?.addEventListener('abort', onSignal);
  if (options.signal?.aborted === true) onSignal();
  try {
    const settings = parseSettings(options.argv, options.env);
    if (settings === undefined) {
      stdout(INITIALIZER_USAGE);
      return EXIT_OK;
    }
    if (settings.volumes) await requireDeviceMapper();
    const bytes = await readUnmeasured(settings.initdataFile);
    await checkMeasured(bytes, options, stderr);
    const initdata = parseWorkloadInitdata(bytes);
    // Contents are checked before anything secret is in the pod. With --renew-only there are none.
    if (settings.renew !== 'only' && !settings.volumes) {
      const access = { modes: initdata.modes, group: settings.outputGroup };
      await copyChecked(initdata.contents, options.contentPlaces, access);
    }
    const endorsements = openEndorsements({
      settings: settings.endorsements,
      profile: options.profile,
      developmentRoots: developmentRootsOf(initdata.coordinators),
      clock: systemClock,
      onEvent: (event) => {
        stderr(describeEndorsement(event));
      },
    });
    try {
      const announcer = await openAnnouncer(settings, stderr);
      const own = { settings, initdata, endorsements, announcer, stderr, signal: stop.signal };
      try {
        const task = { ...options, ...own, cluster: new OwnCluster(initdata, settings) };
        return await (settings.volumes ? keepVolumes(task, options.env) : obtain(task));
      } finally {
        await announcer.close();
      }
    } finally {
      endorsements.close();
    }
  } catch (error) {
    stderr(`witan-initializer: ${explainError(error)}\n`);
    if (!(error instanceof CodedError)) return EXIT_GAVE_UP;
    return FAILURES.has(error.code) ? EXIT_GAVE_UP : EXIT_SETTINGS;
  } finally {
    process.off('SIGTERM', onSignal);
    process.off('SIGINT', onSignal);
  }
}

/**
 * Checks the host-mounted initdata against the hardware's measurement. Otherwise the host could
 * replace it and name other Coordinators. An SEV-SNP report comes directly from the processor. A
 * TDX quote comes through the host, so a TDX guest also asks its TDX module.
 */
async function checkMeasured(
  bytes: Uint8Array,
  { evidenceProvider: provider, env }: RunOptions,
  stderr: (text: string) => void,
): Promise<void> {
  const digest = new Uint8Array(createHash('sha256').update(bytes).digest());
  // Not the digest: the file can be a secret, and the host sees the report data of a quote.
  const evidence = await provider.collect(standaloneReportData(SELF_LABEL, new Uint8Array(32)));
  const ofFile = configDigestFor(evidence.kind, digest);
  const local = await requireLocalConfigId(provider, evidence.kind, allowsOldTdxKernel(env));
  if (local !== undefined) demandMeasured(local, ofFile);
  // Last: the host makes the quote, and could use it to test a guess at the file.
  demandMeasured(readConfigDigestUnverified(evidence), ofFile);
  if (local !== undefined || evidence.kind === 'snp') return;
  stderr(
    'witan-initializer: the kernel (before Linux 6.16) does not show MRCONFIGID; ' +
      'only a quote, which the host produces, confirms the initdata; use a newer guest kernel\n',
  );
}

/** @param measured the digest that the hardware measured at launch */
function demandMeasured(measured: Uint8Array, ofFile: Uint8Array): void {
  if (bytesEqual(measured, ofFile)) return;
  const fields = { expected: toHex(measured), found: 'a file with another digest' };
  throw new InitializerError('INITIALIZER_INITDATA_NOT_MEASURED', { fields });
}

interface Task {
  readonly settings: Settings;
  readonly initdata: WorkloadInitdata;
  readonly cluster: OwnCluster;
  readonly evidenceProvider: EvidenceProvider<InitializerTee>;
  readonly endorsements: ProgramEndorsements;
  readonly announcer: Announcer;
  readonly profile: RunOptions['profile'];
  readonly stderr: (text: string) => void;
  readonly signal: AbortSignal;
  readonly volumePlaces?: VolumePlaces;
}

/** Runs the volume sidecar. */
async function keepVolumes(task: Task, env: RunOptions['env']): Promise<number> {
  const { settings, initdata, signal, volumePlaces: places = VOLUME_PLACES } = task;
  const { workload, volumes } = initdata;
  if (volumes === undefined) {
    const fields = { path: 'volumes', expected: "the pod's encrypted volumes", found: 'nothing' };
    throw new InitializerError('INITIALIZER_INITDATA_INVALID', { fields });
  }
  // The sidecar does not mount the output volume, so it records its cluster with its own state.
  const cluster = new OwnCluster(initdata, { ...settings, outputDirectory: places.state });
  const outcome = await runSidecar({
    workload,
    volumes,
    places,
    signal,
    ordinal: volumes.ordinals ? podOrdinal(env) : 0,
    checkMs: settings.checkMs,
    timeoutMs: settings.once ? 0 : settings.timeoutMs,
    log: (line) => task.stderr(`witan-initializer: ${line}\n`),
    withCoordinator: async (stop, use) => {
      const client = await clientFor({ ...task, cluster, signal: stop }, ATTEMPT_MS);
      await use(client).finally(() => client.close());
    },
  });
  return { stopped: EXIT_OK, 'gave-up': EXIT_GAVE_UP, refused: EXIT_REFUSED }[outcome];
}

/** Obtains credentials with the configured retries, and keeps renewing them if requested. */
async function obtain(task: Task): Promise<number> {
  const { settings, stderr, signal } = task;
  const isRenewer = settings.renew === 'only';
  const written = isRenewer ? await waitForGate(settings, signal, stderr) : undefined;
  if (isRenewer && written === undefined) return EXIT_GAVE_UP;
  const privateKey =
    written?.privateKey ?? generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey;
  const deadlineMs = performance.now() + settings.timeoutMs;
  // Fail now on invalid settings instead of retrying them.
  (await clientFor(task, ATTEMPT_MS)).close();
  if (written !== undefined) {
    // The certificate is new, and many pods may have started at once.
    await pause(Math.min(settings.checkMs, dueInMs(written)), signal).catch(() => undefined);
    if (signal.aborted) return EXIT_OK;
  }
  for (let attempt = 0; ; attempt += 1) {
    const leftMs = deadlineMs - performance.now();
    try {
      const credentials = await once(task, privateKey, Math.min(leftMs, ATTEMPT_MS));
      if (!isRenewer) await finish(settings);
      if (settings.renew === 'no') return EXIT_OK;
      await keepRenewed(credentials, {
        checkMs: settings.checkMs,
        signal,
        stderr,
        renew: () => once(task, privateKey, ATTEMPT_MS),
        trust: () => withClient(task, ATTEMPT_MS, (client) => client.getTrust()),
        writeTrust: async (trust) => {
          await writeOutput(placeOf(settings), trustFiles(trust));
          await task.announcer.written();
        },
      });
      return EXIT_OK;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      stderr(`witan-initializer: ${explainError(error)}\n`);
      if (settings.once) return isRefusal(error) ? EXIT_REFUSED : EXIT_GAVE_UP;
    }
    const delayMs = backoffMs(attempt + 1, BACKOFF, nodeRandom);
    if (signal.aborted || performance.now() + delayMs >= deadlineMs) return EXIT_GAVE_UP;
    stderr(`witan-initializer: trying again in ${(delayMs / 1000).toFixed(1)} seconds\n`);
    await pause(delayMs, signal).catch(() => undefined);
    if (signal.aborted) return EXIT_GAVE_UP;
  }
}

/** The last steps of a successful initialization. Application containers can start afterwards. */
async function finish(settings: Settings): Promise<void> {
  if (settings.launcher) await writeOutput(placeOf(settings), [launcherFile()]);
  await openGate(settings.outputDirectory);
}

/** Makes one attempt to fetch and write the credentials. */
async function once(task: Task, privateKey: KeyObject, timeoutMs: number): Promise<Credentials> {
  const { outputDirectory } = task.settings;
  return await withClient(task, timeoutMs, async (client) => {
    const { workload, volumes } = task.initdata;
    const isRenewer = task.settings.renew === 'only';
    const holder = volumes && (await holderProof(volumes, isRenewer, task.volumePlaces));
    const credentials = await client.issueCredentials({ privateKey, workload, ...holder });
    await writeOutput(placeOf(task.settings), outputFiles(credentials, privateKey));
    await removeOldVersions(outputDirectory, secretFiles(credentials));
    await task.announcer.written();
    task.stderr(describeDone(credentials, outputDirectory));
    return credentials;
  });
}

function placeOf({ outputDirectory, outputGroup }: Settings): OutputPlace {
  return { directory: outputDirectory, group: outputGroup };
}

async function withClient<Value>(
  task: Task,
  timeoutMs: number,
  use: (client: Client) => Promise<Value>,
): Promise<Value> {
  const client = await clientFor(task, timeoutMs);
  try {
    const value = await use(client);
    task.cluster.remember(client.known);
    return value;
  } finally {
    client.close();
  }
}

async function clientFor(task: Task, timeoutMs: number): Promise<Client> {
  const { settings, initdata, endorsements, profile, stderr, signal } = task;
  const evidenceProvider = endorsements.provider(task.evidenceProvider);
  return createClient({
    endpoints: settings.endpoints.length > 0 ? settings.endpoints : initdata.endpoints,
    coordinators: initdata.coordinators,
    prover: {
      evidenceTypes: [evidenceProvider.kind],
      prove: async (reportData, proveSignal) =>
        encodeEvidence(await evidenceProvider.collect(reportData, { signal: proveSignal })),
    },
    developmentRoots: profile === 'development' ? 'as-listed' : 'refused',
    timeoutMs,
    signal,
    ...(endorsements.source === undefined ? {} : { endorsements: endorsements.source }),
    ...(await task.cluster.clientOptions()),
    onEvent: (event) => {
      stderr(describeEvent(event));
    },
  });
}

function describeDone(credentials: Credentials, directory: string): string {
  const { workload, generation, notAfter, secrets, simulated } = credentials;
  const until = new Date(notAfter).toISOString();
  const warning = simulated ? 'SIMULATED TEE: no hardware protects this cluster\n' : '';
  return (
    `witan-initializer: ${workload}: certificate of generation ${generation} until ${until}, ` +
    `${secrets.size} secrets, written to ${directory}\n${warning}`
  );
}

function describeEvent(event: ClientEvent): string {
  switch (event.kind) {
    case 'attempt-failed':
      return `witan-initializer: ${event.endpoint}: ${explainError(event.error)}\n`;
    case 'connected':
      return `witan-initializer: attested ${event.endpoint} (${event.incarnation.slice(0, 16)})\n`;
    case 'simulated-tee':
      return `witan-initializer: SIMULATED TEE at ${event.endpoint}\n`;
    case 'waiting':
    case 'slow':
      return '';
    default:
      return event satisfies never;
  }
}

function describeEndorsement(event: EndorsementEvent): string {
  if (!('error' in event)) return '';
  return `witan-initializer: ${event.key}: ${explainError(event.error)}\n`;
}

/** Whether a retry under the same manifest would fail again. */
function isRefusal(error: ClientError): boolean {
  const codes: readonly string[] = ['CLIENT_EVIDENCE_REFUSED', 'CLIENT_REQUEST_REFUSED'];
  return isTrustFailure(error.code) || codes.includes(error.code);
}
