/**
 * The initializer program: attests this pod, verifies the Coordinator, then fetches and writes the
 * certificate and secrets. By default it retries indefinitely, because an owner may set the
 * manifest or add this pod to it at any time.
 */
import { createHash, generateKeyPairSync } from 'node:crypto';
import { configDigestFor, readConfigDigestUnverified } from '@witan/attestation';
import { backoffMs, ClientError, isTrustFailure, pause } from '@witan/client';
import { bytesEqual, CodedError, explainError, toHex } from '@witan/core';
import { nodeRandom, systemClock } from '@witan/keys';
import { MESH_RESOLVER_FILE } from '@witan/manifest';
import { standaloneReportData } from '@witan/transport';
import {
  allowsOldTdxKernel,
  hasMissedSigterm,
  openEndorsements,
  requireLocalConfigId,
  type EndorsementEvent,
  type EvidenceProvider,
} from '@witan/evidence';
import { openAnnouncer } from './renewer/announcer.ts';
import { copyChecked, type ContentDirectories } from './shared/files/contents.ts';
import { InitializerError } from './errors.ts';
import { writeOutput } from './shared/files/files.ts';
import { openGate, waitForFiles, waitForGate } from './shared/gate.ts';
import { parseWorkloadInitdata, readUnmeasured } from './shared/initdata.ts';
import { launcherFiles } from './init/launcher.ts';
import { podOrdinal } from './shared/ordinal.ts';
import type { Sidecar } from './mesh/sidecar.ts';
import { OwnCluster } from './shared/own-cluster.ts';
import type { CurrentCredentials } from './renewer/renew.ts';
import {
  ATTEMPT_MS,
  clientFor,
  placeOf,
  Session,
  type PodGpus,
  type Task,
} from './shared/session.ts';
import { INITIALIZER_USAGE, parseSettings } from './settings.ts';
import { TokenSource } from './shared/tokens/source.ts';
import { isRefused } from './shared/tokens/cache.ts';
import { TokenFiles } from './shared/tokens/files.ts';
import { VOLUME_DIRECTORIES } from './shared/volumes/claims.ts';
import { requireDeviceMapper } from './volumes/device-mapper.ts';
import { runSidecar } from './volumes/sidecar.ts';
import { Shutdown } from './shared/shutdown.ts';

/** Kinds of evidence that an initializer may run on. */
type InitializerTee = 'snp' | 'tdx';

/** The options of `run`. */
export interface RunOptions {
  /** Command-line arguments, without the program name. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly evidenceProvider: EvidenceProvider<InitializerTee>;
  /** Default: the guest components. */
  readonly gpuProvider?: PodGpus;
  /** `production` accepts no development root, whatever the initdata lists (I11). */
  readonly profile: 'production' | 'development';
  readonly stdout?: (text: string) => void;
  readonly stderr?: (text: string) => void;
  /** Stops waiting; SIGTERM and SIGINT do the same. */
  readonly signal?: AbortSignal;
  /** Directories of the volumes to verify. Default: the mounts that `witan generate` adds. */
  readonly contentPlaces?: ContentDirectories;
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
const BACKOFF = { minMs: 500, maxMs: 15_000 };
const SELF_LABEL = 'witan/v1/initializer-self';
const SHARED_FLOOR_WARNING =
  'witan-initializer: with --floor, a delayed response can replace the newer files of another ' +
  'initializer; omit --floor and WITAN_FLOOR to prevent that\n';

/** Runs until the credentials are written or a permanent error occurs. Never rejects. */
export async function run(options: RunOptions): Promise<number> {
  const stdout = options.stdout ?? ((text) => process.stdout.write(text));
  const stderr = options.stderr ?? ((text) => process.stderr.write(text));
  if (hasMissedSigterm()) {
    stderr('witan-initializer: stopped by SIGTERM during startup\n');
    return EXIT_GAVE_UP;
  }
  const shutdown = new Shutdown();
  const onSignal = (): void => shutdown.request();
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
    const isInitializer = settings.renew !== 'only' && !settings.volumes;
    if (initdata.mesh !== undefined) {
      const { joinMeshGroup, loadFirewall } = await import('./mesh/firewall.ts');
      joinMeshGroup();
      if (isInitializer) loadFirewall(initdata.mesh, options.profile === 'production');
    }
    // Contents are checked before anything secret is in the pod. With --renew-only there are none.
    if (isInitializer) {
      const access = { modes: initdata.modes, group: settings.outputGroup };
      await copyChecked(initdata.contents, options.contentPlaces, access);
    }
    const endorsements = openEndorsements({
      settings: settings.endorsements,
      profile: options.profile,
      developmentRoots: initdata.developmentRoots,
      clock: systemClock,
      onEvent: (event) => {
        stderr(describeEndorsement(event));
      },
    });
    try {
      const own = { settings, initdata, endorsements, stderr, signal: shutdown.signal };
      const pod = { ...options, ...own, cluster: new OwnCluster(initdata, settings) };
      const tokens = new TokenSource(pod);
      const announcer = await openAnnouncer(settings, tokens, stderr);
      try {
        const task = { ...pod, announcer };
        return await (settings.volumes ? keepVolumes(task) : obtain(task, shutdown, tokens));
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
  if (local !== undefined) requireMeasured(local, ofFile);
  // Last: the host makes the quote, and could use it to test a guess at the file.
  requireMeasured(readConfigDigestUnverified(evidence), ofFile);
  if (local !== undefined || evidence.kind === 'snp') return;
  stderr(
    'witan-initializer: the kernel (before Linux 6.16) does not show MRCONFIGID; ' +
      'only a quote, which the host produces, confirms the initdata; use a newer guest kernel\n',
  );
}

/** @param measured the digest that the hardware measured at launch */
function requireMeasured(measured: Uint8Array, ofFile: Uint8Array): void {
  if (bytesEqual(measured, ofFile)) return;
  const fields = { expected: toHex(measured), found: 'a file with another digest' };
  throw new InitializerError('INITIALIZER_INITDATA_NOT_MEASURED', { fields });
}

/** Runs the volume sidecar. */
async function keepVolumes(task: Task): Promise<number> {
  const { settings, initdata, signal } = task;
  const { workload, volumes } = initdata;
  if (volumes === undefined) {
    const fields = { path: 'volumes', expected: "the pod's encrypted volumes", found: 'nothing' };
    throw new InitializerError('INITIALIZER_INITDATA_INVALID', { fields });
  }
  // The sidecar does not mount the output volume, so it records its cluster with its own state.
  const cluster = new OwnCluster(initdata, {
    ...settings,
    outputDirectory: VOLUME_DIRECTORIES.state,
  });
  const outcome = await runSidecar({
    workload,
    volumes,
    places: VOLUME_DIRECTORIES,
    signal,
    ordinal: volumes.ordinals ? podOrdinal(task.env) : 0,
    checkMs: settings.checkMs,
    timeoutMs: settings.once ? 0 : settings.timeoutMs,
    log: (line) => task.stderr(`witan-initializer: ${line}\n`),
    withCoordinator: async (stop, use, timeoutMs = ATTEMPT_MS) => {
      const client = await clientFor({ ...task, cluster, signal: stop }, timeoutMs);
      await use(client).finally(() => client.close());
    },
  });
  return { stopped: EXIT_OK, 'gave-up': EXIT_GAVE_UP, refused: EXIT_REFUSED }[outcome];
}

/** Obtains credentials with the configured retries, and keeps renewing them if requested. */
async function obtain(task: Task, shutdown: Shutdown, tokens: TokenSource): Promise<number> {
  const { settings, stderr, signal } = task;
  const isRenewer = settings.renew === 'only';
  if (settings.floorDirectory !== '') stderr(SHARED_FLOOR_WARNING);
  const written = isRenewer ? await waitForGate(settings, signal, stderr) : undefined;
  if (isRenewer && written === undefined) return EXIT_GAVE_UP;
  if (isRenewer) await task.announcer.load();
  const privateKey =
    written?.privateKey ?? generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey;
  const session = new Session(task, privateKey);
  await session.checkSettings();
  const tokenFiles = new TokenFiles(task.initdata.tokenFiles, placeOf(settings), tokens);
  const ended = new AbortController();
  let refreshing: Promise<void> | undefined;
  let sidecar: Sidecar | undefined;
  try {
    const live = written && (await session.follow());
    if (live !== undefined && task.initdata.mesh !== undefined) {
      // Loaded on demand, so that pods outside the mesh use no memory for it.
      const { startSidecar } = await import('./mesh/sidecar.ts');
      sidecar = await startSidecar(task.initdata.mesh, live, task);
      shutdown.waitFor(sidecar.drain);
    }
    const first = await retry(task, (timeoutMs) => session.start(written, timeoutMs));
    if (typeof first === 'number') return isRenewer && signal.aborted ? EXIT_OK : first;
    if (!isRenewer) {
      const outcome = await retry(task, () => tokenFiles.write().then(() => first));
      if (typeof outcome === 'number') return outcome;
      await finish(task);
    }
    if (!(await waitForFiles(settings, signal, stderr))) return EXIT_GAVE_UP;
    if (settings.renew === 'no') return EXIT_OK;
    refreshing = tokenFiles.keepFresh(ended.signal, stderr);
    await session.keepRenewed(first, isRenewer);
    return EXIT_OK;
  } finally {
    session.disconnect();
    ended.abort();
    tokens.close();
    await Promise.all([sidecar?.close(), refreshing]);
  }
}

/**
 * @param attempt returns a result, or the reason why the manifest does not allow the pod to start
 * @returns the first result, or an exit code
 */
async function retry(
  { settings, stderr, signal }: Task,
  attempt: (timeoutMs: number) => Promise<CurrentCredentials | string>,
): Promise<CurrentCredentials | number> {
  const deadlineMs = performance.now() + settings.timeoutMs;
  for (let count = 1; ; count += 1) {
    try {
      const result = await attempt(Math.min(deadlineMs - performance.now(), ATTEMPT_MS));
      if (typeof result !== 'string') return result;
      stderr(`witan-initializer: ${result}; set the manifest that witan generate wrote\n`);
      if (settings.once) return EXIT_REFUSED;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      stderr(`witan-initializer: ${explainError(error)}\n`);
      if (settings.once) return isRefusal(error) ? EXIT_REFUSED : EXIT_GAVE_UP;
    }
    const delayMs = backoffMs(count, BACKOFF, nodeRandom);
    if (signal.aborted || performance.now() + delayMs >= deadlineMs) return EXIT_GAVE_UP;
    stderr(`witan-initializer: trying again in ${(delayMs / 1000).toFixed(1)} seconds\n`);
    await pause(delayMs, signal);
    if (signal.aborted) return EXIT_GAVE_UP;
  }
}

/** The last steps of a successful initialization. Application containers can start afterwards. */
async function finish({ settings, initdata }: Task): Promise<void> {
  if (initdata.mesh) await writeOutput(placeOf(settings), [{ ...MESH_RESOLVER_FILE, mode: 0o444 }]);
  if (settings.launcher) await writeOutput(placeOf(settings), launcherFiles());
  await openGate(settings.outputDirectory);
}

function describeEndorsement(event: EndorsementEvent): string {
  if (!('error' in event)) return '';
  return `witan-initializer: ${event.key}: ${explainError(event.error)}\n`;
}

/** Whether a retry under the same manifest would fail again. */
function isRefusal(error: ClientError): boolean {
  return isTrustFailure(error.code) || isRefused(error);
}
