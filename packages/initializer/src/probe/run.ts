/**
 * The probes of `witan check`, which run the code of the other programs without Coordinators. Only
 * arguments select them, and the guest policy fixes those. The host can read all output.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, statfsSync } from 'node:fs';
import { createServer } from 'node:net';
import { cpus, release, totalmem } from 'node:os';
import { encodeEvidence } from '@witan/attestation';
import { explainError, isAllZero, Secret, textList, toBase64, utf8 } from '@witan/core';
import { endorsementSettings, hardwareEvidence, openEndorsements } from '@witan/evidence';
import { systemClock, VOLUME_LAYOUT, volumeCapacityOf } from '@witan/keys';
import { readInitdata, SETTINGS_ENTRY } from '@witan/manifest';
import { standaloneReportData } from '@witan/transport';
import { InitializerError } from '../errors.ts';
import { loadFirewall } from '../mesh/firewall.ts';
import { readUnmeasured } from '../shared/initdata.ts';
import { checkMeasured, type Invocation } from '../shared/startup.ts';
import { EncryptedDevice, requireDeviceMapper } from '../volumes/device-mapper.ts';
import { blockDevice } from '../volumes/disk.ts';

interface Probe extends Omit<Invocation, 'settings'> {
  readonly stdout: (text: string) => void;
}

/** No Coordinator or key broker accepts report data with this label (I1). */
const LABEL = 'witan/v1/probe';
const DOWNLOAD_MS = 60_000;
const DISK = '/dev/witan-probe';
const VOLUME_KEY_BYTES = 96;

/** @param argv the probe's name and its arguments */
export async function probe([name = '', ...rest]: readonly string[], given: Probe): Promise<void> {
  if (name === 'guest') return await probeGuest(rest, given);
  if (name === 'volume') return await probeVolume();
  if (name !== 'firewall') throw usage('guest, firewall or volume', name);
  loadFirewall({ udpIn: [], udpOut: [], metrics: false, evidence: false }, true);
}

/** Prints the machine's properties and its evidence, and echoes on the ports until stopped. */
async function probeGuest(argv: readonly string[], given: Probe): Promise<void> {
  const [nonce = '', ports = '', ...developmentRoots] = argv;
  const { env, profile, evidenceProvider, shutdown } = given;
  const print = (name: string, value: object): void =>
    given.stdout(`witan-probe ${name} ${JSON.stringify(value)}\n`);
  const { bavail, bsize } = statfsSync('/');
  print('machine', {
    commandLine: readFileSync('/proc/cmdline', 'utf8').trim(),
    kernel: release(),
    vcpus: cpus().length,
    memoryBytes: totalmem(),
    freeBytes: bavail * bsize,
    timeMs: systemClock.now(),
  });
  const initdata = await readUnmeasured(env['WITAN_INITDATA'] ?? '');
  await checkMeasured(initdata, given);
  if (readInitdata(initdata).has(SETTINGS_ENTRY))
    throw usage('the initdata of a probe', 'that of a workload or Coordinator');
  const reportData = standaloneReportData(LABEL, utf8(nonce));
  const evidence = hardwareEvidence(await evidenceProvider.collect(reportData));
  const settings = endorsementSettings({}, env);
  const options = { settings, profile, developmentRoots, clock: systemClock };
  const { store } = openEndorsements({ ...options, onEvent: () => undefined });
  const found = await store?.gatherer.endorsementsFor(evidence, { patienceMs: DOWNLOAD_MS });
  store?.gatherer.close();
  const endorsements: object = (found ?? evidence).endorsements;
  const missing = found?.parts.filter(({ source }) => source === 'missing') ?? [];
  const servers = textList(ports).map((port) =>
    createServer((socket) => socket.on('error', () => undefined).pipe(socket)).listen(Number(port)),
  );
  print('evidence', {
    evidence: toBase64(encodeEvidence({ ...evidence, endorsements })),
    missing: missing.map(({ problem }) => explainError(problem)),
  });
  if (!shutdown.signal.aborted) await once(shutdown.signal, 'abort');
  for (const server of servers) server.close();
}

/** Formats and mounts the start of a blank disk with a random key. */
async function probeVolume(): Promise<void> {
  const { headBytes, diskBytesMin } = VOLUME_LAYOUT;
  await requireDeviceMapper();
  const disk = await blockDevice(DISK);
  if (!isAllZero(await disk.read(0, headBytes))) {
    const fields = { volume: DISK, expected: 'zeros', found: 'other contents' };
    throw new InitializerError('INITIALIZER_VOLUME_DISK_UNKNOWN', { fields });
  }
  const device = new EncryptedDevice(disk.number);
  const key = Secret.take(randomBytes(VOLUME_KEY_BYTES));
  await device.format(key, volumeCapacityOf(diskBytesMin));
  await device.attach(key, volumeCapacityOf(diskBytesMin));
  await device.mount('/dev/shm');
  await device.detachWhenUnused();
}

function usage(expected: string, found: string): InitializerError {
  return new InitializerError('INITIALIZER_USAGE', {
    fields: { option: 'probe', expected, found },
  });
}
