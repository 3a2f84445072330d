/** Signs with a key that another program holds. See docs/operate/signing-command.md. */
import { createPublicKey, type KeyObject } from 'node:crypto';
import { decodeTextFile } from '@witan/core';
import {
  KeysError,
  loadApprovalPublicKey,
  nodeCrypto,
  ownerKeyKindOf,
  readForeignSignature,
  spkiFingerprint,
  spkiOf,
} from '@witan/keys';
import { detachedJws, isJwsValid, signingInput } from '@witan/manifest';
import type { CommandContext } from '../context.ts';
import { CliError, wrongOption } from '../errors.ts';
import { splitWords } from '../split-words.ts';
import { clusterIn } from './cluster-line.ts';
import { COMMAND_PREFIX, keyName } from './command-name.ts';
import { runBounded } from './command-process.ts';
import type { Signer } from './signer.ts';

const TIMEOUT = 'WITAN_SIGNER_TIMEOUT';
const MESSAGE_CHARS_MAX = 400;
const EXPECTED = {
  'public-key': 'a public key as PEM, JWK or DER: P-256, P-384, Ed25519, or RSA from 3072 bits',
  sign: 'a signature of standard input by the key that public-key prints',
} as const;

type Operation = keyof typeof EXPECTED;

/** @throws CliError CLI_USAGE, CLI_SIGNER_FAILED, CLI_KEY_CLUSTER_INVALID */
export async function commandSigner(context: CommandContext, source: string): Promise<Signer> {
  const key = await ask(context, source, 'public-key', new Uint8Array(), (output) => {
    const text = decodeTextFile(output) ?? '';
    const read = fromDer(output) ?? fromDer(Buffer.from(text, 'base64'));
    const found = read ?? loadApprovalPublicKey(text);
    return { keyKind: ownerKeyKindOf(found), publicKey: spkiOf(found), text };
  });
  return {
    source: keyName(source),
    kind: key.keyKind,
    fingerprint: spkiFingerprint(key.publicKey),
    clusterId: clusterIn(key.text, keyName(source)),
    sign: (header, content) =>
      ask(context, source, 'sign', signingInput(header, content), (output) => {
        const text = output.toString().replace(/^\uFEFF/, '');
        const given = /^[\w\s+/=-]+$/.test(text) ? Buffer.from(text, 'base64') : output;
        const signature = readForeignSignature(key.keyKind, given);
        if (isJwsValid({ header, signature }, key, content, nodeCrypto))
          return detachedJws(header, signature);
        throw failed(source, 'sign', `a signature that does not verify as ${header.algorithm}`);
      }),
  };
}

function fromDer(key: Buffer): KeyObject | undefined {
  try {
    return createPublicKey({ key, format: 'der', type: 'spki' });
  } catch {
    return undefined;
  }
}

async function ask<Result>(
  context: CommandContext,
  source: string,
  operation: Operation,
  input: Uint8Array,
  read: (output: Buffer) => Result,
): Promise<Result> {
  const words = wordsOf(context, source);
  const outcome = await runBounded(context, [...words, operation], input, timeoutOf(context));
  if ('failure' in outcome) {
    const message = redacted(outcome.stderr ?? '', source, context.env);
    throw failed(source, operation, outcome.failure + (message && `: ${message}`));
  }
  try {
    return read(outcome.output);
  } catch (error) {
    if (!(error instanceof KeysError)) throw error;
    // The output is not quoted: a faulty script may print a token or the private key.
    throw failed(source, operation, `${outcome.output.byteLength} other bytes (${error.code})`);
  }
}

function wordsOf({ givenKeys = [] }: CommandContext, source: string): readonly string[] {
  const wrong = (expected: string): CliError =>
    wrongOption({ option: '--owner-key', expected, found: keyName(source) });
  if (!givenKeys.includes(source))
    throw wrong('a signing command only as the value of this option');
  const words = splitWords(source.slice(COMMAND_PREFIX.length)) ?? [];
  if (/^(?:$|-|\w+=)/.test(words[0] ?? ''))
    throw wrong('exec:PROGRAM [ARGUMENT...] with closed quotes and no shell syntax');
  return words;
}

function timeoutOf({ env }: CommandContext): number {
  const found = env[TIMEOUT] || '60';
  if (Number(found) > 0 && Number(found) <= 3600) return Number(found);
  throw wrongOption({ option: TIMEOUT, expected: 'at most 3600 seconds', found });
}

/** The end of the command's message, without its arguments and the credentials of CI jobs. */
function redacted(stderr: string, source: string, env: CommandContext['env']): string {
  const hidden = source.slice(keyName(source).replace(/ ?…$/, '').length);
  const credentials = Object.entries(env).flatMap(([name, value = '']) =>
    /TOKEN|SECRET|PASS|KEY|PIN$|JWT/i.test(name) ? [value] : [],
  );
  const word = /[\p{L}\p{N}]+/gu;
  const parts = [hidden, ...credentials].join(' ').match(word) ?? [];
  // A value can be attached to its flag, as in -pVALUE.
  const isSecret = (one: string): boolean =>
    parts.some(
      (part) => [part, part.slice(1)].includes(one) || (part.length > 5 && one.includes(part)),
    );
  const text = stderr.replaceAll(word, (one) => (isSecret(one) ? '…' : one));
  return text.replaceAll(/\s+/g, ' ').trim().slice(-MESSAGE_CHARS_MAX);
}

function failed(source: string, operation: Operation, found: string): CliError {
  const fields = { key: keyName(source), operation, expected: EXPECTED[operation], found };
  return new CliError('CLI_SIGNER_FAILED', { fields });
}
