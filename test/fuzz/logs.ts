/** The reader of encrypted logs, for `npm run fuzz`. */
import { signP256 } from '@witan/keys';
import { LogDecoder } from '../../packages/cli/src/logs/decoder.ts';
import { logLines, logSource, newKey } from '../../packages/cli/test/support/log-fixture.ts';
import { LOG_PREFIX, streamIdOf } from '../../packages/keys/src/logs/format.ts';
import type { ImageTarget } from './images.ts';

const LINES = ['one', 'two', 'three', 'four'];
const [source, reader] = [logSource(), newKey()];
const log = await logLines(
  source,
  [reader],
  [{ kind: 'start' }, ...LINES.map((one) => `${one}\n`), { kind: 'end' }],
);

async function run(bytes: Uint8Array): Promise<string | undefined> {
  const lines: string[] = [];
  let isReported = false;
  const decoder = new LogDecoder({ keys: [reader], isTrusted: () => true }, ({ kind, text }) => {
    if (kind === 'line') lines.push(text);
    else if (kind !== 'start' && !text.includes('was stopped')) isReported = true;
  });
  await decoder.read([bytes]);
  decoder.finish();
  if (!lines.every((line) => LINES.includes(line))) return 'a line was forged';
  if (new Set(lines).size < lines.length) return 'a line was repeated';
  return lines.join() === LINES.join() || isReported ? undefined : 'a change was not reported';
}

/** Names and signs the mutated body, so that it gets past those checks. */
function runKeyRecord(bytes: Uint8Array): Promise<string | undefined> {
  const body = Buffer.from(bytes).toString('base64url');
  const text = `${LOG_PREFIX}.${streamIdOf(body)}.key.${body}`;
  const signature = Buffer.from(signP256(source.privateKey, Buffer.from(text)));
  return run(Buffer.from(`${text}.${signature.toString('base64url')}`));
}

export function logTargets(): readonly ImageTarget[] {
  const body = Buffer.from(log[0]?.split('.')[4] ?? '', 'base64url');
  return [
    { name: 'LogDecoder', seeds: [Buffer.from(log.join('\n'))], errors: [], run },
    { name: 'readLogHeader', seeds: [body], errors: [], run: runKeyRecord },
  ];
}
