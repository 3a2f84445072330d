/** Reports the calls that the mesh has denied. Only owners may read them. */
import type { Client, SettledDeployment } from '@witan/client';
import { readCalls } from '../calls/read.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { openSigners, type Signer } from '../owner-keys/signer.ts';
import { storedKeys } from '../workspace/stored.ts';
import type { Finding } from './findings.ts';

/** Options of the commands that show denied calls. */
export interface CallOptions extends ClusterOptions {
  readonly ownerKey?: string;
  /** False with `--no-calls`. */
  readonly calls?: boolean;
}

/** Resolves with an owner's key, or with none. */
export type OpenKey = () => Promise<readonly Signer[]>;

/** For each application. */
const CALLS_MAX = 20;

/** Opens the key on first use, which may ask for a passphrase. */
export function ownerKeyOf(context: CommandContext, options: CallOptions): OpenKey | undefined {
  if (options.calls === false) return undefined;
  const { ownerKey } = options;
  const open = async (): Promise<readonly Signer[]> => {
    const paths = ownerKey === undefined ? await storedKeys(context, options) : [ownerKey];
    return await openSigners(context, paths.slice(0, 1));
  };
  let opened: ReturnType<OpenKey> | undefined;
  return () => (opened ??= open());
}

/** @throws CliError, KeysError, ClientError */
export async function callFindings(
  client: Pick<Client, 'listCalls'>,
  deployment: Pick<SettledDeployment, 'clusterId' | 'manifest'>,
  openKey: OpenKey,
): Promise<readonly Finding[]> {
  if (deployment.manifest.mesh === undefined) return [];
  const signers = await openKey();
  if (signers.length === 0) {
    const found = 'denied calls are shown only to owners; give --owner-key';
    return [{ check: 'calls', state: 'ok', skipped: true, found, next: '' }];
  }
  const { denied } = await readCalls(client, signers, deployment);
  if (denied.length === 0) {
    return [{ check: 'calls', state: 'ok', found: 'no denied call in the last hour', next: '' }];
  }
  return [...Map.groupBy(denied, (call) => call.application)].flatMap(([application, own]) => {
    const finding = {
      check: 'calls',
      state: 'warning',
      ...(application && { application }),
    } as const;
    const more = { found: `${own.length - CALLS_MAX} more were denied`, next: 'witan calls list' };
    return [
      ...own.slice(0, CALLS_MAX).map(({ text, fix }) => ({ ...finding, found: text, next: fix })),
      ...(own.length > CALLS_MAX ? [{ ...finding, ...more }] : []),
    ];
  });
}
