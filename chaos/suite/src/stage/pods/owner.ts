/** An owner of a cluster on Kubernetes, who works with it through `witan` and kubectl alone. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CommandResult } from '@witan/devcluster';
import { attempt, run, type CommandSettings } from './commands.ts';
import type { Kubernetes } from './kubernetes.ts';

/** `recover`, `deploy` and `upgrade` wait for pods, in milliseconds. */
const WITAN_MS = 1_200_000;

/** See above. */
export class Owner {
  readonly cluster: Kubernetes;
  /** Private: keys, manifests, pins. */
  readonly directory: string;
  /** In the manifest. */
  readonly name: string;
  /** The package whose command line is used, as `npm run build` writes it. */
  dist: string;

  constructor(cluster: Kubernetes, directory: string, dist: string, name = 'owner') {
    this.name = name;
    this.cluster = cluster;
    this.directory = directory;
    this.dist = dist;
    mkdirSync(directory, { recursive: true, mode: 0o700 });
  }

  /** Stands for all Coordinators of the namespace. */
  get endpoint(): string {
    return `kubernetes:${this.cluster.namespace}/witan`;
  }

  /** As `witan deploy` makes it on first use. */
  get keyFile(): string {
    return this.path(`witan-deployment/keys/${this.name}.key.pem`);
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  /** Runs `witan`; what it keeps stays in the directory. */
  async witan(args: readonly string[]): Promise<string> {
    return await run(process.execPath, this.#line(args), this.#settings());
  }

  /** Like `witan`, for commands that may fail. @param killAt see `CommandSettings` */
  async tryWitan(args: readonly string[], killAt?: RegExp): Promise<CommandResult> {
    return await attempt(process.execPath, this.#line(args), { ...this.#settings(), killAt });
  }

  /** Runs a command that asks the cluster. */
  async ask(args: readonly string[]): Promise<string> {
    return await this.witan([...args, '--endpoint', this.endpoint]);
  }

  /** Writes a file of the owner's. @returns its path */
  write(name: string, text: string): string {
    writeFileSync(this.path(name), text, { mode: 0o600 });
    return this.path(name);
  }

  read(name: string): string {
    return readFileSync(this.path(name), 'utf8');
  }

  #line(args: readonly string[]): readonly string[] {
    return [join(this.dist, 'bin/witan.js'), ...args];
  }

  #settings(): CommandSettings {
    const env = { WITAN_CONFIG_HOME: this.path('config') };
    return { cwd: this.directory, env, timeoutMs: WITAN_MS };
  }
}
