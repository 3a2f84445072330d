/** Signers for owners: a key in a file, in a PKCS #11 token, or behind a signing command. */
import type { KeyObject } from 'node:crypto';
import type { ClusterId, Sha256Hex } from '@witan/core';
import { loadApprovalKey, ownerKeyKindOf, signJws, spkiFingerprint, spkiOf } from '@witan/keys';
import type { ApprovalHeader, OwnerKeyKind } from '@witan/manifest';
import type { CommandContext } from '../context.ts';
import { clusterIn } from './cluster-line.ts';
import { isSigningCommand } from './command-name.ts';
import { commandSigner } from './command.ts';
import { readKeyFile } from './key-file.ts';
import { isTokenUri } from './token-uri.ts';
import { tokenSigner } from './token.ts';

/** One key of an owner. */
export interface Signer {
  /** The path or URI that the user gave, or the command without its arguments. */
  readonly source: string;
  /** Fingerprint of the public key. */
  readonly fingerprint: Sha256Hex;
  readonly kind: OwnerKeyKind;
  /** The cluster that the key file names. */
  readonly clusterId?: ClusterId | undefined;
  /** Present only for a key file. */
  readonly privateKey?: KeyObject;
  /** @returns a detached JWS */
  readonly sign: (header: ApprovalHeader, content: Uint8Array) => Promise<Uint8Array>;
}

/** By command, so that one that signs several changes asks for each passphrase once. */
const opened = new WeakMap<object, Map<string, Signer>>();

/**
 * @param source a path, `exec:COMMAND`, or the name of a key in a token (RFC 7512)
 * @throws CliError CLI_FILE_UNREADABLE, CLI_KEY_LOCKED, CLI_TOKEN_FAILED, CLI_SIGNER_FAILED,
 *   CLI_USAGE; KeysError
 */
export async function openSigner(context: CommandContext, source: string): Promise<Signer> {
  const known = opened.get(context.pinned) ?? new Map<string, Signer>();
  opened.set(context.pinned, known);
  const signer = known.get(source) ?? (await open(context, source));
  known.set(source, signer);
  return signer;
}

async function open(context: CommandContext, source: string): Promise<Signer> {
  if (isSigningCommand(source)) return await commandSigner(context, source);
  if (isTokenUri(source)) return await tokenSigner(context, source);
  const { key, clusterId } = await readKeyFile(context, source, (pem, written) => ({
    key: loadApprovalKey(pem),
    clusterId: clusterIn(written, source),
  }));
  return {
    source,
    clusterId,
    privateKey: key,
    fingerprint: spkiFingerprint(spkiOf(key)),
    kind: ownerKeyKindOf(key),
    sign: (header, content) => signJws(key, header, content),
  };
}

/** Opens signers sequentially, because each may prompt. */
export async function openSigners(
  context: CommandContext,
  sources: readonly string[],
): Promise<readonly Signer[]> {
  const signers: Signer[] = [];
  for (const source of sources) signers.push(await openSigner(context, source));
  return signers;
}
