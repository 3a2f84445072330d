/** A cluster with one application and one deploy key for each team. */
import { createPrivateKey, randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseReferenceValues } from '@witan/attestation';
import type { Client, SetManifestRequest } from '@witan/client';
import { fromUtf8, utf8 } from '@witan/core';
import { runWitan, type CommandResult, type Deployment } from '@witan/devcluster';
import { nodeCrypto, signP256, spkiFingerprint, spkiOf } from '@witan/keys';
import {
  detachedJws,
  parseManifest,
  signingInput,
  statementBytes,
  statementFor,
  withStatement,
  type Approval,
} from '@witan/manifest';

interface Workload {
  readonly referenceValues: readonly { readonly measurement: string[] }[];
}

/** The parts of a manifest that tests edit. */
export interface Document {
  readonly workloads: Readonly<Record<string, Workload>>;
  readonly deployers?: Readonly<Record<string, object>>;
}

export class Teams {
  readonly #deployment: Deployment;
  /** The first manifest. */
  readonly first: Document;

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
    this.first = JSON.parse(readFileSync(deployment.manifestFile, 'utf8')) as Document;
  }

  path(name: string): string {
    return join(dirname(this.#deployment.ownerKeyFile), name);
  }

  write(name: string, value: object): string {
    writeFileSync(this.path(name), JSON.stringify(value));
    return this.path(name);
  }

  /** Creates a key. @returns its entry in a manifest */
  async key(name: string): Promise<{ name: string; publicKey: string }> {
    await this.#deployment.witan(['owner', 'create', '--name', name, '--out', this.path('')]);
    return { name, publicKey: readFileSync(this.path(`${name}.pub.pem`), 'utf8') };
  }

  run(key: string, ...argv: readonly string[]): Promise<CommandResult> {
    const signed = ['--owner-key', this.path(`${key}.key.pem`), ...this.#deployment.options];
    return runWitan([...argv, ...signed], {});
  }

  /** A team's workload, with pods that are new at each call. */
  workload(team: string): Workload {
    const values = this.first.workloads['orders']?.referenceValues ?? [];
    const hostData = randomBytes(32).toString('hex');
    const referenceValues = values.map((one) => ({ ...one, hostData }));
    const entry = { application: team, referenceValues, importedSecrets: [`${team}-token`] };
    return entry;
  }

  /** Adds the applications, and grants each a key of its name. */
  async install(names: readonly string[], top: object = {}): Promise<void> {
    const workloads = { ...this.first.workloads };
    const deployers: Record<string, object> = {};
    for (const name of names) {
      workloads[name] = this.workload(name);
      deployers[name] = { keys: [await this.key(name)], threshold: 1 };
    }
    const { witan, options, ownerKeyFile, manifestFile } = this.#deployment;
    const set = ['set', '--owner-key', ownerKeyFile, ...options, '--manifest'];
    const { transitionHash } = await witan([...set, manifestFile]);
    const file = this.write('teams.json', { ...this.first, workloads, deployers, ...top });
    await witan([...set, file, '--previous', String(transitionHash)]);
  }

  /** Writes an application file for `witan set`. */
  release(team: string, fields: object = {}): string {
    const workloads = { [team]: { ...this.workload(team), ...fields } };
    return this.write(`${team}.json`, { ...this.first, application: team, workloads });
  }

  sign(name: string, content: Uint8Array): Approval {
    const key = createPrivateKey(readFileSync(this.path(`${name}.key.pem`)));
    const owner = spkiFingerprint(spkiOf(key));
    const expiresSeconds = Math.floor(Date.now() / 1000) + 3600;
    const header = {
      algorithm: 'ES256',
      expiresSeconds,
      owner,
      use: 'witan-approval+jws',
    } as const;
    const jws = detachedJws(header, signP256(key, signingInput(header, content)));
    return { ownerFingerprint: owner, signature: withStatement(jws, content) };
  }

  /** A scoped request for the SDK; by default, a team's next release. */
  async request(
    client: Client,
    scope: string,
    key: string = scope,
    edit = ({ workloads }: Document): object => ({
      workloads: { ...workloads, [scope]: this.workload(scope) },
    }),
  ): Promise<SetManifestRequest & { readonly approval: Approval }> {
    const state = await client.getDeployment();
    if (state.kind === 'founded') throw new Error('the cluster has no manifest');
    const active = JSON.parse(fromUtf8(state.manifest.bytes)) as Document;
    const bytes = utf8(JSON.stringify({ ...active, ...edit(active) }));
    const manifest = parseManifest(bytes, { parseReferenceValues, crypto: nodeCrypto });
    const content = statementBytes(statementFor(state, manifest, scope, nodeCrypto));
    const approval = this.sign(key, content);
    const { clusterId, transitionHash: previousTransition } = state;
    return { clusterId, previousTransition, manifest, approval, approvals: [approval] };
  }
}
