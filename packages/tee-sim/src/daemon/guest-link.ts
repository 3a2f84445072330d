/**
 * The hardware's end of a guest link. It serves the file tree only to the process that holds the
 * other end of the socket pair. A protocol violation closes the link.
 */
import type { Duplex } from 'node:stream';
import { GPU_DEVICES_MAX } from '@witan/attestation';
import { TeeSimError } from '../errors.ts';
import type { SimulatedGpus } from '../hardware/gpus.ts';
import { KEY_REQUEST_BYTES, type KeyRequests } from '../hardware/key-requests.ts';
import type { TsmResult, TsmTree } from '../hardware/tsm-tree.ts';
import { VTPM_NONCE_BYTES_MAX, type Vtpm } from '../hardware/vtpm.ts';
import { FieldReader } from '../wire/fields.ts';
import {
  LINK_LINE_BYTES_MAX,
  LINK_REQUESTS_MAX,
  toLinkText,
  type LinkAnswer,
} from '../wire/guest-link.ts';
import { LineSplitter, parseObject, toLine } from '../wire/lines.ts';

const PATH_CHARACTERS_MAX = 1024;
const WRITE_BYTES_MAX = 64 * 1024;
/** Maximum buffered response bytes for a guest that does not read. */
const BUFFERED_BYTES_MAX: number = LINK_REQUESTS_MAX * LINK_LINE_BYTES_MAX;

/** The resources behind a link: the file tree, and public certificates that are not in the tree. */
export interface LinkedHardware {
  readonly tree: TsmTree;
  readonly endorsements: () => Readonly<Record<string, Uint8Array>>;
  readonly gpus: SimulatedGpus;
  readonly vtpm?: Vtpm;
  readonly keys?: KeyRequests;
}

/** Serves until either end closes. */
export function serveGuestLink(link: Duplex, hardware: LinkedHardware): void {
  const lines = new LineSplitter(LINK_LINE_BYTES_MAX);
  link.on('data', (chunk: Buffer) => {
    const complete = lines.push(chunk);
    if (complete === undefined) {
      link.destroy();
      return;
    }
    for (const line of complete) {
      const answer = answerTo(line, hardware);
      if (answer === undefined || link.writableLength > BUFFERED_BYTES_MAX) {
        link.destroy();
        return;
      }
      link.write(toLine(answer));
    }
  });
  // The guest went away; its exit is reported elsewhere.
  link.on('error', () => link.destroy());
  link.on('end', () => link.destroy());
}

/** @returns undefined for a malformed request */
function answerTo(
  line: string,
  { tree, endorsements, gpus, vtpm, keys }: LinkedHardware,
): LinkAnswer | undefined {
  const object = parseObject(line);
  if (object === undefined) return undefined;
  try {
    const reader = new FieldReader(object);
    const op = reader.text('op', 16);
    if (op === 'endorsements') {
      reader.end();
      const parts = Object.entries(endorsements()).map(([name, bytes]) => [
        name,
        toLinkText(bytes),
      ]);
      return { kind: 'endorsements', parts: Object.fromEntries(parts) as Record<string, string> };
    }
    if (op === 'vtpm') {
      const nonce = reader.bytes('nonce', VTPM_NONCE_BYTES_MAX);
      reader.end();
      return vtpm && { kind: 'data', data: toLinkText(vtpm(nonce)) };
    }
    if (op === 'key') {
      const request = reader.bytes('request', KEY_REQUEST_BYTES);
      reader.end();
      if (keys === undefined) return { kind: 'errno', errno: 'ENOENT' };
      return { kind: 'data', data: toLinkText(keys(request)) };
    }
    if (op === 'gpus') {
      const nonce = reader.bytes('nonce', 32);
      const count = reader.integer('count', 0, GPU_DEVICES_MAX);
      reader.end();
      return { kind: 'data', data: toLinkText(gpus(nonce, count)) };
    }
    const path = reader.text('path', PATH_CHARACTERS_MAX);
    const data = op === 'write' ? reader.bytes('data', WRITE_BYTES_MAX) : undefined;
    reader.end();
    if (data !== undefined) return wireForm(tree.write(path, data));
    if (op === 'mkdir') return wireForm(tree.mkdir(path));
    if (op === 'rmdir') return wireForm(tree.rmdir(path));
    if (op === 'read') return wireForm(tree.read(path));
    return undefined;
  } catch (error) {
    if (error instanceof TeeSimError) return undefined;
    throw error;
  }
}

function wireForm(result: TsmResult): LinkAnswer {
  return result.kind === 'data' ? { kind: 'data', data: toLinkText(result.data) } : result;
}
