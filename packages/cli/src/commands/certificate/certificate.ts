/** `witan certificate request` and `set`. */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { domainToASCII } from 'node:url';
import { ClientError, prepareSecrets } from '@witan/client';
import { certificateRequestPem } from '@witan/keys';
import { certificateSecrets, isDnsName, isHeldName } from '@witan/manifest';
import { secretsChange } from '../../approvals/change.ts';
import { describeLeaf, keyFingerprintOf, parseChain, parseKey } from '../../certificates/pem.ts';
import {
  checkReplacement,
  PUBLIC_SALT,
  readStored,
  valuesOf,
  type ChainOptions,
} from '../../certificates/stored.ts';
import type { CommandContext } from '../../context.ts';
import { CliError, missingOption, wrongOption } from '../../errors.ts';
import { exists, readText, refuseExisting, writeOutput } from '../../files.ts';
import type { Values } from '../../secrets/values.ts';
import { withClient } from '../../trust/trust.ts';
import {
  find,
  requirePinned,
  submit,
  type Found,
  type SecretChangeOptions,
} from '../../secrets/change.ts';

interface Options extends SecretChangeOptions {
  readonly tlsKey?: string;
}

const NAMES_MAX = 100;
const NEW_KEY = 'openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256';

/** @throws CliError, KeysError before anything is sent; ClientError */
export async function certificateRequest(
  context: CommandContext,
  name: string,
  options: Options & { readonly name: readonly string[]; readonly out: string },
): Promise<void> {
  checkName(name);
  const { out } = options;
  const domains = domainsOf(options.name);
  const given = await readKey(options);
  if (given === undefined && (options.propose === true || options.prepare !== undefined))
    throw missingOption({
      option: '--tls-key',
      expected: `one key for all approvers, as from ${NEW_KEY}`,
    });
  const existed = await exists(out);
  // Approvers repeat the command. Any other file, such as the key, must not be overwritten.
  if (!(given && existed && out !== '-' && (await isRequest(out)))) await refuseExisting([out]);
  const key = given ?? generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
  await requirePinned(context, options);
  await withClient(context, options, async (client) => {
    const found = await find(client);
    const isStored = await hasKey(found, name, key);
    // First, because a key whose request cannot be written would be of no use.
    await writeOutput({ path: out, content: certificateRequestPem(key, domains) });
    context.printer.note(caaNote(domains));
    if (isStored) {
      const json = { ok: true, clusterId: found.deployment.clusterId, inEffect: true };
      return context.printer.result<'SecretSet'>(json, 'Wrote a request for the stored key.\n');
    }
    try {
      await store(context, options, found, valuesOf(name, key));
    } catch (error) {
      // After a lost response, the key may be stored.
      const mayBeStored = error instanceof ClientError && error.code !== 'CLIENT_CONFLICT';
      if (!existed && !mayBeStored) await rm(out, { force: true });
      throw error;
    }
  });
}

/** @throws CliError, KeysError before anything is sent; ClientError */
export async function certificateSet(
  context: CommandContext,
  name: string,
  options: Options & ChainOptions & { readonly chain: string },
): Promise<void> {
  checkName(name);
  const chain = parseChain(await readText(options.chain, 'certificate chain'));
  const key = await readKey(options);
  await requirePinned(context, options);
  await withClient(context, options, async (client) => {
    // The versions are read first, so a pair that is replaced during the check causes a conflict.
    const found = await find(client);
    checkReplacement(await readStored(client, name), chain, key, options);
    if (chain.length === 1)
      context.printer.note(
        'Warning: the chain has no intermediate CA, so clients must know its issuer.\n',
      );
    context.printer.note(`  certificate ${describeLeaf(chain[0])}\n`);
    await store(context, options, found, valuesOf(name, key, chain));
  });
}

/** @throws CliError CLI_CERTIFICATE_KEY_EXISTS if another key is stored */
async function hasKey({ client, secrets }: Found, name: string, key: KeyObject): Promise<boolean> {
  const { keyFingerprint } = await client.getPublicCertificate(name);
  if (keyFingerprint === keyFingerprintOf(key)) return true;
  const [secret] = certificateSecrets(name);
  if (!secrets.some((one) => one.name === secret && !one.deleted)) return false;
  throw new CliError('CLI_CERTIFICATE_KEY_EXISTS', { fields: { secret } });
}

async function store(
  context: CommandContext,
  options: Options,
  found: Found,
  values: Values,
): Promise<void> {
  const { change, content } = prepareSecrets(found, values, PUBLIC_SALT);
  const approveWith = values.size > 1 ? ' --from-file KEY_AND_CHAIN' : ' --from-file FILE';
  await submit(context, options, found, {
    ...secretsChange(found.deployment, change, content),
    approveWith,
  });
}

function checkName(name: string): void {
  if (certificateSecrets(name).every(isHeldName)) return;
  throw wrongOption({ option: 'CERTIFICATE', expected: 'NAMESPACE/NAME', found: name });
}

function domainsOf(given: readonly string[]): readonly string[] {
  if (given.length > NAMES_MAX)
    throw wrongOption({ option: '--name', expected: `at most ${NAMES_MAX}`, found: given.length });
  const domains = given.map((found) => {
    const domain = domainToASCII(found).replace(/\.$/, '');
    if (isDnsName(domain) && !/[/\\?#]/.test(found)) return domain;
    throw wrongOption({ option: '--name', expected: 'a host name, or *.DOMAIN', found });
  });
  return [...new Set(domains)];
}

async function readKey({ tlsKey }: Options): Promise<KeyObject | undefined> {
  return tlsKey === undefined ? undefined : parseKey(await readText(tlsKey, 'private key'));
}

async function isRequest(path: string): Promise<boolean> {
  const text = await readText(path, 'certificate request');
  return /^-+BEGIN CERTIFICATE REQUEST-+[^-]+-+END CERTIFICATE REQUEST-+\s*$/.test(text);
}

function caaNote(domains: readonly string[]): string {
  const records = [...new Set(domains.map((one) => one.replace('*.', '')))].map(
    (one) =>
      `  ${one}. CAA 0 issue "CA_DOMAIN; accounturi=ACCOUNT_URL; validationmethods=dns-01"\n`,
  );
  return (
    'Browsers verify no attestation, and the host can get its own certificate for these names.\n' +
    `To prevent that, publish this in a DNS zone that the host does not run:\n${records.join('')}`
  );
}
