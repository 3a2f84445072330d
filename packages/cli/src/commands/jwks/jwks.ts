/** `witan jwks`: exports the keys that validate JWT-SVIDs, as files for a static web server. */
import { join } from 'node:path';
import { SIMULATED_CLAIM, tokenKeySet, type TokenKeySet } from '@witan/keys';
import type { CommandContext } from '../../context.ts';
import { writeOutput } from '../../files.ts';
import { SIMULATED_WARNING } from '../../output/printer.ts';
import { withVerified, type TrustOptions } from '../../trust/trust.ts';

export interface JwksOptions extends TrustOptions {
  readonly out: string;
}

const KEYS_FILE = 'jwks.json';
const DISCOVERY_FILE = '.well-known/openid-configuration';
const NO_RSA_KEY =
  'This Coordinator is older than 0.3.0, so the files have no key for RS256 tokens. ' +
  'Export them again after the upgrade.\n';

/** @throws CliError CLI_FILE_NOT_WRITTEN; ClientError */
export async function jwks(context: CommandContext, options: JwksOptions): Promise<void> {
  const { deployment, publicKeys } = await withVerified(
    context,
    options,
    async (client, found) => ({
      deployment: found,
      publicKeys: await client.getAllTokenKeys(),
    }),
  );
  const { clusterId, simulated, manifest } = deployment;
  if (simulated) context.printer.note(SIMULATED_WARNING);
  const issuer = manifest.tokenIssuer;
  const keySet = tokenKeySet([...publicKeys.p256, ...publicKeys.rsa], 'sig');
  if (publicKeys.rsa.length === 0) context.printer.note(NO_RSA_KEY);
  const documents = new Map<string, object>([[join(options.out, KEYS_FILE), keySet]]);
  if (issuer !== undefined) {
    documents.set(join(options.out, DISCOVERY_FILE), discovery(issuer, keySet));
  }
  for (const [path, document] of documents) {
    const marked = { ...document, ...(simulated && { [SIMULATED_CLAIM]: true }) };
    await writeOutput({ path, content: `${JSON.stringify(marked, null, 2)}\n` });
  }
  const files = [...documents.keys()];
  const idsOf = (algorithm: string): string[] =>
    keySet.keys.filter(({ alg }) => alg === algorithm).map(({ kid = '' }) => kid);
  const ids = { keyIds: idsOf('ES256'), rsaKeyIds: idsOf('RS256') };
  const next =
    issuer === undefined
      ? 'The manifest has no tokenIssuer, so there is no discovery document.'
      : `Publish the directory at ${issuer}, on a server that the cluster's host cannot change.`;
  context.printer.result<'Jwks'>(
    { ok: true, clusterId, simulated, issuer: issuer ?? null, ...ids, files },
    `${files.map((file) => `Wrote ${file}\n`).join('')}${next}\n`,
  );
}

/** The members that relying parties need from OpenID Connect Discovery 1.0, section 3. */
function discovery(issuer: string, { keys }: TokenKeySet): object {
  return {
    issuer,
    jwks_uri: `${issuer}/${KEYS_FILE}`,
    response_types_supported: ['id_token'],
    subject_types_supported: ['public'],
    id_token_signing_alg_values_supported: [...new Set(keys.map(({ alg }) => alg))],
  };
}
