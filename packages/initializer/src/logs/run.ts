/**
 * The program of the container `witan-logs`: prints the other containers' output, encrypted. It has
 * no queue. If it falls behind, the launchers drop output and tell it how much.
 */
import { createPrivateKey } from 'node:crypto';
import { constants, existsSync, openSync, readFileSync, readSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { pause } from '@witan/client';
import { LogWriter, type LogEntry } from '@witan/keys';
import type { LogSettings } from '@witan/manifest';
import { EXIT_OK } from '../shared/exit-codes.ts';
import { fifosOf, LOG_SETTINGS_FILE } from '../shared/files/logs.ts';
import type { Invocation } from '../shared/startup.ts';

/** Polling puts many lines into one record, which saves signatures. */
const POLL_MS = 200;
/** After this much text in one round, the interval starts again from one millisecond. */
const BUSY_CHARS = 512 * 1024;
const HEARTBEAT_MS = 30_000;
/** The launcher's size of a FIFO, so that one read empties it. */
const FIFO_BYTES = 1 << 20;
const EVENT_BYTES = 8;

type Seal = (kind: LogEntry['kind'], container?: string, data?: Buffer) => string;

/** Runs until the pod stops. @returns the exit code */
export async function run({ settings, shutdown: { signal } }: Invocation): Promise<number> {
  const directory = settings.outputDirectory;
  // The initializer writes this file after the credentials and the FIFOs.
  while (!existsSync(join(directory, LOG_SETTINGS_FILE))) {
    if (signal.aborted) return EXIT_OK;
    await pause(POLL_MS, signal);
  }
  const read = (name: string): string => readFileSync(join(directory, name), 'utf8');
  const { readers, containers } = JSON.parse(read(LOG_SETTINGS_FILE)) as LogSettings;
  const certificates = [...certificatesIn(read('cert.pem')), ...certificatesIn(read('ca.pem'))];
  const privateKey = createPrivateKey(read('key.pem'));
  const writer = await LogWriter.open({ pod: hostname(), certificates, privateKey }, readers);
  const seal: Seal = (kind, container = '', data = Buffer.alloc(0)) =>
    writer.write({ kind, time: Date.now(), container, data });
  const buffer = Buffer.alloc(FIFO_BYTES);
  const polls = containers.map((name) => openContainer(directory, name, buffer, seal));
  for (let nextHeartbeat = 0, intervalMs = POLL_MS, isLast = false; !isLast;) {
    isLast = signal.aborted;
    let text = polls.map((poll) => poll()).join('');
    if (isLast || performance.now() >= nextHeartbeat) {
      text += seal(isLast ? 'end' : 'heartbeat');
      nextHeartbeat = performance.now() + HEARTBEAT_MS;
    }
    if (text !== '') await new Promise((resolve) => process.stdout.write(text, 'latin1', resolve));
    intervalMs = text.length < BUSY_CHARS ? Math.min(2 * intervalMs, POLL_MS) : 1;
    await pause(intervalMs, signal);
  }
  return EXIT_OK;
}

function certificatesIn(pem: string): readonly string[] {
  return pem.replaceAll('\n', '').match(/(?<=BEGIN CERTIFICATE-----)[^-]+/g) ?? [];
}

/** @returns a function that empties the container's FIFOs, and returns their records */
function openContainer(directory: string, name: string, buffer: Buffer, seal: Seal): () => string {
  const [outputPath, eventsPath] = fifosOf(directory, name);
  const [readOutput, readEvents] = [openFifo(outputPath, buffer), openFifo(eventsPath, buffer)];
  return () => {
    let text = '';
    const events = readEvents();
    let dropped = 0n;
    for (let at = 0; at + EVENT_BYTES <= events.length; at += EVENT_BYTES) {
      const event = events.readBigUInt64LE(at);
      if (event === 0n) text += seal('start', name);
      dropped += event;
    }
    if (dropped > 0n) text += seal('dropped', name, Buffer.from(String(dropped)));
    const output = readOutput();
    return output.length === 0 ? text : text + seal('output', name, output);
  };
}

/** @returns a function whose result is valid until the next use of `buffer` */
function openFifo(path: string, buffer: Buffer): () => Buffer {
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  return () => {
    try {
      return buffer.subarray(0, readSync(descriptor, buffer));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
      return buffer.subarray(0, 0);
    }
  };
}
