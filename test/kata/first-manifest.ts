/**
 * The last steps of `witan install --apply`. That command cannot install Coordinators in native
 * guests, because their objects have to be changed first.
 */
import { createPrivateKey } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { ownerKeyKindOf, signJws, spkiFingerprint, spkiOf } from '@witan/keys';
import type { Owner } from '@witan/suite';
import type { Signer } from '../../packages/cli/src/owner-keys/signer.ts';
import { signStatement } from '../../packages/cli/src/workspace/signed.ts';
import { VALUES } from './coordinators.ts';

function signerOf({ keyFile }: Owner): Signer {
  const key = createPrivateKey(readFileSync(keyFile));
  return {
    source: keyFile,
    fingerprint: spkiFingerprint(spkiOf(key)),
    kind: ownerKeyKindOf(key),
    sign: (header, content) => signJws(key, header, content),
  };
}

/**
 * Sets a manifest without workloads, and publishes the reference values for other machines.
 *
 * @returns the cluster's ID
 */
export async function setFirstManifest(owner: Owner): Promise<string> {
  const text = owner.read(VALUES);
  const { coordinators } = JSON.parse(text) as { readonly coordinators: unknown };
  const publicKey = readFileSync(owner.keyFile.replace('.key.', '.pub.'), 'utf8');
  const owners = [{ name: owner.name, publicKey, roles: ['update', 'recovery'] }];
  const manifest = {
    apiVersion: 'witan.dev/v1',
    coordinators,
    workloads: {},
    owners,
    updateThreshold: 1,
    recoveryThreshold: 1,
  };
  const file = owner.write('first-manifest.json', JSON.stringify(manifest));
  const set = [
    'set',
    `--manifest=${file}`,
    `--owner-key=${owner.keyFile}`,
    '--timeout=300',
    '--json',
  ];
  const { clusterId } = JSON.parse(await owner.ask(set)) as { readonly clusterId: string };
  const statement = { purpose: 'installation', clusterId, text } as const;
  await owner.cluster.apply(
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: 'witan-reference-values' },
      data: { signature: await signStatement(signerOf(owner), statement) },
      binaryData: { 'reference-values.json.gz': gzipSync(text).toString('base64') },
    }),
  );
  return clusterId;
}
