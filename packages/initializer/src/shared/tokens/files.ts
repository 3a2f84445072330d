/** Keeps JWT-SVIDs in files, for cloud SDKs that read a web identity token from a path. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { pause, type PodClient } from '@witan/client';
import { explainError, type JsonField } from '@witan/core';
import { validateJwtSvid } from '@witan/keys';
import { removeFile, writeOutput, type OutputDirectory } from '../files/files.ts';
import { readIdentity } from '../identity.ts';
import { isFresh, isRefused, type Freshness } from './cache.ts';

/** One file in the directory `tokens`. */
export interface TokenFile {
  readonly name: string;
  readonly audience: string;
  readonly algorithm: 'ES256' | 'RS256';
}

/** Requests tokens from a Coordinator. */
interface Source {
  issue(audiences: readonly string[]): Promise<string>;
  issueRsa(audiences: readonly string[]): ReturnType<PodClient['issueTokenPair']>;
}

const FILES_MAX = 16;
const NAME = /^[a-z0-9][a-z0-9-]{0,62}$/;
const RETRY_MS = 5000;

/** Reads `tokenFiles` of the measured settings. */
export function readTokenFiles(field: JsonField): readonly TokenFile[] {
  return field.list(0, FILES_MAX).map((item) => {
    const members = item.object();
    const [name, algorithm] = [members.field('name'), members.field('algorithm')];
    if (!NAME.test(name.string())) throw name.invalid('a DNS label');
    const { value } = algorithm;
    if (value !== 'ES256' && value !== 'RS256') throw algorithm.invalid('ES256 or RS256');
    return { name: name.string(), audience: members.field('audience').string(), algorithm: value };
  });
}

export class TokenFiles {
  readonly #files: readonly TokenFile[];
  readonly #output: OutputDirectory;
  readonly #source: Source;
  #freshness: Freshness | undefined;

  constructor(files: readonly TokenFile[], output: OutputDirectory, source: Source) {
    this.#files = files;
    this.#output = output;
    this.#source = source;
  }

  /** Replaces each file atomically. @throws ClientError, KeysError, InitializerError */
  async write(): Promise<void> {
    const directory = join(this.#output.directory, 'tokens');
    let refreshAt = Infinity;
    for (const file of this.#files) {
      const { content, notAfter } = await this.#fetch(file);
      await mkdir(directory, { recursive: true, mode: 0o755 });
      await writeOutput({ ...this.#output, directory }, [
        { name: file.name, content, mode: 0o400 },
      ]);
      refreshAt = Math.min(refreshAt, (Date.now() + notAfter) / 2);
    }
    this.#freshness = { receivedAt: Date.now(), refreshAt };
  }

  /** Replaces the tokens after half of their lifetime, until `signal` aborts. Never rejects. */
  async keepFresh(signal: AbortSignal, stderr: (text: string) => void): Promise<void> {
    while (this.#files.length > 0 && !signal.aborted) {
      try {
        if (!isFresh(this.#freshness)) await this.write();
      } catch (error) {
        if (signal.aborted) return;
        stderr(`witan-initializer: the token files were not refreshed: ${explainError(error)}\n`);
        if (isRefused(error)) await this.#remove();
      }
      // Short pauses also notice a clock that has jumped, as after a paused VM.
      await pause(RETRY_MS, signal);
    }
  }

  async #fetch({ audience, algorithm }: TokenFile): Promise<{ content: string; notAfter: number }> {
    const { token, rsaToken = token }: { token: string; rsaToken?: string } =
      algorithm === 'RS256'
        ? await this.#source.issueRsa([audience])
        : { token: await this.#source.issue([audience]) };
    // Only the pod's own cluster has the keys of its bundle (I12). Both tokens are one response.
    const identity = await readIdentity(this.#output.directory);
    const { trustDomain = '', tokenKeys: keySet = { keys: [] } } = identity ?? {};
    const { notAfter } = await validateJwtSvid(token, { keySet, trustDomain, audience });
    return { content: rsaToken, notAfter };
  }

  async #remove(): Promise<void> {
    for (const { name } of this.#files) {
      // A token that stays expires by itself.
      await removeFile(join(this.#output.directory, 'tokens', name)).catch(() => undefined);
    }
  }
}
