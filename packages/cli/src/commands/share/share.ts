/**
 * `witan share …`: owners' recovery shares. The cluster returns them encrypted; they are decrypted
 * locally with the owner's private key. A decrypted share is written only to a file, unless the
 * user asks for standard output.
 */
import type { SettledDeployment } from '@witan/client';
import { ClientError, isSimulated } from '@witan/client';
import { Secret } from '@witan/core';
import {
  KeysError,
  checkShare,
  checkShareAgainstJwe,
  commitmentOf,
  decodeRecoveryHeaderUnverified,
  decodeShareFile,
  encodeShareFile,
  encryptedShareIn,
  loadShareOwnerPrivateKey,
  openShare,
  type RecoveryShare,
} from '@witan/keys';
import type { RecoveryHeader } from '@witan/manifest';
import type { CommandContext } from '../../context.ts';
import { CliError, wrongOption } from '../../errors.ts';
import { readInput, refuseExisting, writeOutput } from '../../files.ts';
import { readKeyFile } from '../../owner-keys/key-file.ts';
import { SIMULATED_WARNING, table, type Output } from '../../output/printer.ts';
import {
  describeWritten,
  namedShares,
  writeShares,
  writtenToJson,
} from '../../shares/share-files.ts';
import { unknownName } from '../../unknown-name.ts';
import { refuseTerminal, STANDARD_STREAM } from '../../stdio/streams.ts';
import { trusted, type Trusted, type TrustOptions } from '../../trust/trust.ts';
import { parseAccepted } from '../../manifests/manifest-file.ts';

export interface ShareGetOptions extends TrustOptions {
  readonly owner?: readonly string[];
  readonly all?: boolean;
  /** A directory; absent: standard output. */
  readonly out?: string;
}

export interface ShareOpenOptions {
  readonly share: string;
  readonly key: string;
  /** A file, or "-" for standard output. */
  readonly out: string;
}

export interface ShareVerifyOptions extends TrustOptions {
  readonly share: string;
  readonly jwe?: string;
  readonly header?: string;
}

interface Shares {
  readonly deployment: Pick<SettledDeployment, 'clusterId' | 'simulated' | 'manifest'>;
  readonly header: RecoveryHeader;
}

/** @throws CliError CLI_NO_SHARES; ClientError */
export async function shareList(context: CommandContext, options: TrustOptions): Promise<void> {
  const { deployment, header } = await fetchShares(context, options);
  const { clusterId, simulated, manifest } = deployment;
  const { resharing, threshold } = header;
  const shares = namedShares(header, manifest);
  const rows = shares.map(({ owner, index, fingerprint }) => [
    owner,
    `${index} of ${shares.length}`,
    String(threshold),
    String(resharing),
    fingerprint,
  ]);
  const head = ['OWNER', 'SHARE', 'NEEDED', 'RESHARING', 'KEY'];
  context.printer.result<'ShareList'>(
    {
      ok: true,
      simulated,
      clusterId,
      resharing,
      threshold,
      shares: shares.map(({ owner, index, fingerprint, commitment }) => ({
        owner,
        index,
        fingerprint,
        commitment,
      })),
    },
    `${simulated ? SIMULATED_WARNING : ''}${table([head, ...rows])}`,
  );
}

/** @throws CliError CLI_NO_SHARES, CLI_NOT_A_SHARE_OWNER, CLI_USAGE; ClientError */
export async function shareGet(context: CommandContext, options: ShareGetOptions): Promise<void> {
  const wanted = options.owner ?? [];
  if ((wanted.length === 0) === (options.all !== true)) {
    const fields = { option: '--owner, --all', expected: 'exactly one', found: 'neither or both' };
    throw wrongOption(fields);
  }
  const { deployment, header } = await fetchShares(context, options);
  const all = namedShares(header, deployment.manifest);
  for (const name of wanted) {
    if (all.some(({ owner }) => owner === name)) continue;
    const known = all.map(({ owner }) => owner);
    const message = 'no owner of this name holds a recovery share';
    throw unknownName('CLI_NOT_A_SHARE_OWNER', message, { found: name, known });
  }
  const chosen = options.all === true ? all : all.filter(({ owner }) => wanted.includes(owner));
  const { clusterId, simulated } = deployment;
  const { resharing, threshold } = header;
  if (options.out === undefined || options.out === STANDARD_STREAM) {
    const one = ({ owner, jwe }: { owner: string; jwe: string }): string =>
      chosen.length === 1 ? `${jwe}\n` : `${owner} ${jwe}\n`;
    if (simulated) context.printer.note(SIMULATED_WARNING);
    context.printer.result<'ShareGet'>(
      { ok: true, simulated, clusterId, resharing, threshold, shares: chosen.map(toJson) },
      chosen.map(one).join(''),
    );
    return;
  }
  const written = await writeShares(options.out, header, chosen);
  context.printer.result<'ShareGet'>(
    { ok: true, simulated, clusterId, ...writtenToJson(header, written) },
    `${simulated ? SIMULATED_WARNING : ''}${describeWritten(header, written)}` +
      `  header      ${written.header}\n`,
  );
}

function toJson(
  share: ReturnType<typeof namedShares>[number],
): Output['ShareGet']['shares'][number] {
  return { ...share };
}

/** @throws CliError CLI_FILE_EXISTS, CLI_FILE_UNREADABLE, CLI_FILE_NOT_WRITTEN; KeysError */
export async function shareOpen(context: CommandContext, options: ShareOpenOptions): Promise<void> {
  const toFile = options.out !== STANDARD_STREAM;
  if (toFile) await refuseExisting([options.out]);
  else refuseTerminal('confidential');
  const jwe = await readJwe(options.share);
  const key = await readKeyFile(context, options.key, loadShareOwnerPrivateKey);
  const share = await openShare(jwe, key);
  const file = encodeShareFile(share);
  try {
    const said = { ok: true, ...shareToJson(share) };
    if (toFile) {
      await writeOutput({ path: options.out, content: file.expose(), mode: 0o600 });
      const next =
        'Keep it secret: with enough other shares it reveals every secret of the cluster.';
      const text = `${describe(share)}  opened into ${options.out}\n${next}\n`;
      context.printer.result<'ShareOpen'>({ ...said, file: options.out }, text);
      return;
    }
    const text = Buffer.from(file.expose()).toString('utf8');
    context.printer.result<'ShareOpen'>({ ...said, share: text }, text);
  } finally {
    file.wipe();
    share.value.wipe();
  }
}

/** @throws CliError CLI_SHARE_MISMATCH, CLI_NO_SHARES; KeysError; ClientError */
export async function shareVerify(
  context: CommandContext,
  options: ShareVerifyOptions,
): Promise<void> {
  const share = decodeShareFile(new Secret(await readInput(options.share, 'opened share')));
  const against: string[] = [];
  const check = (what: string, run: () => void): void => {
    compare(what, run);
    against.push(what);
  };
  if (options.jwe !== undefined) {
    const jwe = await readJwe(options.jwe);
    check('jwe', () => {
      checkShareAgainstJwe(jwe, share);
    });
  }
  if (options.header !== undefined) {
    const bytes = await readInput(options.header, 'recovery header');
    const header = decodeRecoveryHeaderUnverified(bytes);
    check('header', () => {
      checkShare(header, share);
    });
  }
  if (against.length === 0) {
    const { header } = await fetchShares(context, options);
    check('cluster', () => {
      checkShare(header, share);
    });
  }
  share.value.wipe();
  context.printer.result<'ShareVerify'>(
    { ok: true, against, ...shareToJson(share) },
    `${describe(share)}  matches the issued share, according to the ` +
      `${against.join(' and the ')}\n`,
  );
}

/** Error codes that indicate a different share rather than a malformed file. */
const MISMATCHES: readonly string[] = [
  'KEYS_SHARE_WRONG_CLUSTER',
  'KEYS_SHARE_WRONG_RESHARING',
  'KEYS_SHARE_MIXED',
  'KEYS_SHARE_DAMAGED',
];

function compare(against: string, run: () => void): void {
  try {
    run();
  } catch (cause) {
    if (!(cause instanceof KeysError) || !MISMATCHES.includes(cause.code)) throw cause;
    const fields = { against, check: cause.code, ...cause.fields };
    throw new CliError('CLI_SHARE_MISMATCH', { fields, cause });
  }
}

async function fetchShares(context: CommandContext, options: TrustOptions): Promise<Shares> {
  const trust = await trusted(context, options);
  const { client } = trust;
  try {
    const waiting = await sharesOfWaiting(context, trust);
    if (waiting !== undefined) return waiting;
    const deployment = await client.getDeployment();
    if (deployment.kind !== 'settled') throw new ClientError('CLIENT_NO_MANIFEST');
    const { recoveryHeader: header } = deployment;
    if (header !== undefined) return { deployment, header };
    const fields = { generation: deployment.mark.generation };
    throw new CliError('CLI_NO_SHARES', { fields });
  } catch (error) {
    if (!isUnanswered(error)) throw error;
    const shares = await sharesOfDisks(context, trust);
    if (shares === undefined) throw error;
    return shares;
  } finally {
    client.close();
  }
}

/** If every responding replica is waiting for recovery, retrying cannot help. */
async function sharesOfWaiting(
  context: CommandContext,
  trust: Trusted,
): Promise<Shares | undefined> {
  const answers = await trust.client.getStatus();
  const phases = answers.flatMap((answer) => (answer.kind === 'ok' ? [answer.status.phase] : []));
  const isWaiting = phases.length > 0 && phases.every((phase) => phase === 'sealed');
  return isWaiting ? await sharesOfDisks(context, trust) : undefined;
}

/**
 * The error's reason comes from the last attempt, so it may not show that the replica is sealed.
 */
function isUnanswered(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'CLIENT_UNREACHABLE';
}

/** A sealed cluster still has the encrypted shares on its disks. */
async function sharesOfDisks(
  context: CommandContext,
  { client, pinned, expected }: Trusted,
): Promise<Shares | undefined> {
  if (pinned === undefined) return undefined;
  const { clusterId } = pinned;
  const header = await client.getRecoveryHeader(clusterId).catch((error: unknown) => {
    if (isUnanswered(error)) return undefined;
    throw error;
  });
  if (header === undefined) return undefined;
  const text =
    'The cluster is waiting for recovery. These shares come from its disks, and are ' +
    'unverified until you decrypt and submit one.\n';
  context.printer.note(text);
  const manifest = expected ?? parseAccepted(pinned.manifest);
  const simulated = isSimulated(manifest, pinned.rootCertificate);
  return { header, deployment: { clusterId, simulated, manifest } };
}

/** @throws CliError CLI_FILE_UNREADABLE; KeysError KEYS_SHARE_MALFORMED */
async function readJwe(path: string): Promise<string> {
  const jwe = encryptedShareIn(await readInput(path, 'encrypted share'));
  if (jwe !== undefined) return jwe;
  throw new KeysError('KEYS_SHARE_MALFORMED', { fields: { check: 'compact JWE', path } });
}

function describe({ index, count, threshold, resharing, owner }: RecoveryShare): string {
  return (
    `Share ${index} of ${count}, ${threshold} needed, resharing ${resharing}\n` + `  key ${owner}\n`
  );
}

function shareToJson(share: RecoveryShare): Omit<Output['ShareVerify'], 'ok' | 'against'> {
  const { clusterId, resharing, threshold, count, index, owner } = share;
  const commitment = commitmentOf(share);
  return { clusterId, resharing, threshold, count, index, fingerprint: owner, commitment };
}
