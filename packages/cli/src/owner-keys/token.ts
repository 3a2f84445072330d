/**
 * Signs with an owner key that never leaves its PKCS #11 token. Node has no PKCS #11 support, so
 * OpenSC's `pkcs11-tool` reads the public key and signs.
 */
import { spawn } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { buffer, text } from 'node:stream/consumers';
import {
  nodeCrypto,
  ownerKeyKindOf,
  readForeignSignature,
  spkiFingerprint,
  spkiOf,
} from '@witan/keys';
import { detachedJws, signingInput, type OwnerKeyKind } from '@witan/manifest';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { readText } from '../files.ts';
import { lastLine } from '../kubectl/kubectl.ts';
import { firstLine } from './passphrase.ts';
import type { Signer } from './signer.ts';
import { parseTokenUri, type TokenUri } from './token-uri.ts';

const PROGRAM = 'pkcs11-tool';
/** The program takes the PIN from its environment, which other users cannot see. */
const PIN = 'WITAN_TOKEN_PIN';

/** @throws CliError CLI_USAGE, CLI_TOKEN_FAILED */
export async function tokenSigner(context: CommandContext, uri: string): Promise<Signer> {
  const key = await withId(context, parseTokenUri(uri));
  const der = await ask(context, key, ['--read-object', '--type', 'pubkey']);
  const publicKey = createPublicKey({ key: der, format: 'der', type: 'spki' });
  const kind = ownerKeyKindOf(publicKey);
  const pin = await pinOf(context, key);
  return {
    source: uri,
    kind,
    fingerprint: spkiFingerprint(spkiOf(publicKey)),
    sign: async (header, content) => {
      const input = signingInput(header, content);
      const { mechanism, data } = howToSign(kind, input);
      const argv = ['--login', '--pin', `env:${PIN}`, '--sign', '--mechanism', mechanism];
      const said = await ask(context, key, argv, { pin, data });
      return detachedJws(header, readForeignSignature(kind, said));
    },
  };
}

/** A key in a token, identified by the id that its public and private key share. */
type TokenKey = TokenUri & { readonly id: string };

/** The program signs with whatever private key comes first, unless an id names one. */
async function withId(context: CommandContext, uri: TokenUri): Promise<TokenKey> {
  const { id, object = '', token } = uri;
  if (id !== undefined) return { ...uri, id };
  const said = await ask(context, uri, ['--list-objects', '--type', 'pubkey']);
  const ids = said
    .toString('utf8')
    .split(/^(?=\S)/m)
    .filter((one) => /^ *label: +(.*)$/m.exec(one)?.[1] === object)
    .flatMap((one) => /^ *ID: +([0-9a-f]+)$/m.exec(one)?.[1] ?? []);
  const [only, ...others] = ids;
  if (only !== undefined && others.length === 0) return { ...uri, id: only };
  const found = ids.length === 0 ? 'none' : `ids ${ids.join(', ')}`;
  throw failed({ token, expected: `one key with the label ${object}`, found });
}

/** Tokens sign digests with EC keys, and hash for the others. */
function howToSign(
  kind: OwnerKeyKind,
  input: Uint8Array,
): { readonly mechanism: string; readonly data: Uint8Array } {
  if (kind === 'p256') return { mechanism: 'ECDSA', data: nodeCrypto.hash('sha256', input) };
  if (kind === 'p384') return { mechanism: 'ECDSA', data: nodeCrypto.hash('sha384', input) };
  if (kind === 'ed25519') return { mechanism: 'EDDSA', data: input };
  return { mechanism: 'SHA256-RSA-PKCS-PSS', data: input };
}

async function pinOf(context: CommandContext, { token, pinFile }: TokenUri): Promise<string> {
  if (pinFile !== undefined) return firstLine(await readText(pinFile, 'PIN'));
  const given = context.env[PIN] ?? '';
  if (given !== '') return given;
  if (context.askSecret !== undefined) return await context.askSecret(`PIN of token ${token}: `);
  const expected = `pin-source=file:PATH, ${PIN}, or an interactive terminal`;
  throw failed({ token, expected, found: 'none' });
}

async function ask(
  { env, signal }: CommandContext,
  { module, token, id }: TokenUri,
  argv: readonly string[],
  { pin, data }: { readonly pin?: string; readonly data?: Uint8Array } = {},
): Promise<Buffer> {
  const which = id === undefined ? [] : ['--id', id];
  const all = ['--module', module, '--token-label', token, ...which, ...argv];
  const child = spawn(PROGRAM, all, {
    env: { ...env, ...(pin === undefined ? {} : { [PIN]: pin }) },
    signal,
    stdio: 'pipe',
  });
  const code = new Promise<number | null>((resolve) => {
    child.once('error', () => resolve(null));
    child.once('close', resolve);
  });
  child.stdin.on('error', () => undefined);
  child.stdin.end(data);
  const [stdout, stderr, ended] = await Promise.all([
    buffer(child.stdout),
    text(child.stderr),
    code,
  ]);
  if (ended === 0 && stdout.byteLength > 0) return stdout;
  const found = ended === null ? `${PROGRAM} is not installed (opensc)` : lastLine(stderr);
  throw failed({ token, expected: `${PROGRAM} to find the key and use it`, found });
}

function failed(fields: Readonly<Record<string, string>>): CliError {
  return new CliError('CLI_TOKEN_FAILED', { fields });
}
