/** Creates a key pair for an owner, who approves changes or holds a share. */
import { join } from 'node:path';
import { clusterId, concatBytes, slotName, utf8 } from '@witan/core';
import { generateOwnerKeyPair, type OwnerKeyType } from '@witan/keys';
import type { Output } from '../output/printer.ts';
import { wrongOption } from '../errors.ts';
import { refuseExisting, writeOutput } from '../files.ts';
import { clusterLine } from './cluster-line.ts';

export interface OwnerCreateOptions {
  readonly name: string;
  readonly out: string;
  readonly type: string;
  readonly cluster?: string;
}

const TYPES: readonly OwnerKeyType[] = ['p256', 'p384', 'rsa3072', 'rsa4096', 'ed25519'];

/** @throws IdError, CliError CLI_USAGE, CLI_FILE_EXISTS, CLI_FILE_NOT_WRITTEN */
export async function createOwnerKey(options: OwnerCreateOptions): Promise<Output['OwnerCreate']> {
  // Owner names follow the rule of slot names: DNS labels.
  const name = slotName(options.name);
  const type = TYPES.find((known) => known === options.type);
  if (type === undefined) {
    const fields = { option: '--type', expected: TYPES.join(', '), found: options.type };
    throw wrongOption(fields);
  }
  const line = options.cluster === undefined ? '' : clusterLine(clusterId(options.cluster));
  const keyFile = join(options.out, `${name}.key.pem`);
  const publicFile = join(options.out, `${name}.pub.pem`);
  await refuseExisting([keyFile, publicFile]);
  const pair = generateOwnerKeyPair(type);
  const content = concatBytes(pair.privateKeyPem.expose(), utf8(line));
  await writeOutput({ path: keyFile, content, mode: 0o600 });
  await writeOutput({ path: publicFile, content: pair.publicKeyPem });
  const { fingerprint } = pair;
  return { ok: true, name, type, fingerprint, privateKey: keyFile, publicKey: publicFile };
}
