/**
 * Reads registry credentials stored by docker login and podman login: Docker's `config.json` with
 * its credential helpers, and Podman's `auth.json`, which has the same format.
 *
 * An unusable file is not an error, because most images need no credentials; it is reported if a
 * registry denies access. Passwords are wrapped in Secret and never appear in errors.
 */
import { execFile } from 'node:child_process';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { normalizeTextFile, Secret } from '@witan/core';
import { errnoOf } from '@witan/downloads';
import { ImageError } from '../errors.ts';
import { memberObjectOf, objectOf, parseJson, textOf, type Json } from '../json.ts';
import { CREDENTIALS_BYTES_MAX } from '../limits.ts';
import type { ImageReference } from '../reference.ts';

/** Environment variables. */
export type Env = Readonly<Record<string, string | undefined>>;

/** A registry credential. */
export interface Credential {
  /** `identity` is exchanged for a token, `bearer` is one. */
  readonly kind: 'password' | 'identity' | 'bearer';
  readonly username: string;
  readonly secret: Secret;
}

/** A credential, if there is one, and where it was looked for. */
export interface FoundCredential {
  readonly credential?: Credential;
  /** For error messages: `credentials of FILE`, or the reason why there are none. */
  readonly told: string;
}

/** Docker Hub's legacy key in credential files and helpers. */
const HUB_KEY = 'https://index.docker.io/v1/';
const HELPER_MS_MAX = 30_000;

/** Searches the Podman and Docker files; the first file with a matching entry wins. */
export async function findCredential(
  { registry, repository }: Pick<ImageReference, 'registry' | 'repository'>,
  env: Env,
): Promise<FoundCredential> {
  const problems: string[] = [];
  for (const path of credentialFiles(env)) {
    const json = await readJson(path, problems);
    if (json === undefined) continue;
    try {
      const credential =
        (await fromHelper(json, registry, env, problems)) ??
        fromFile(json, placesOf(registry, repository));
      if (credential !== undefined) return { credential, told: `with the credentials of ${path}` };
    } catch (error) {
      if (!(error instanceof ImageError)) throw error;
      problems.push(`${path} has another form`);
    }
  }
  return { told: ['without credentials', ...problems].join('; ') };
}

function credentialFiles(env: Env): readonly string[] {
  const set = (name: string): string | undefined => (env[name] === '' ? undefined : env[name]);
  const home = set('HOME') ?? set('USERPROFILE') ?? '';
  const runtime = set('XDG_RUNTIME_DIR') ?? `/run/containers/${process.getuid?.() ?? 0}`;
  const own = set('REGISTRY_AUTH_FILE');
  const docker = set('DOCKER_CONFIG');
  return [
    ...(own === undefined ? [] : [own]),
    ...(docker === undefined ? [] : [join(docker, 'config.json')]),
    join(runtime, set('XDG_RUNTIME_DIR') === undefined ? 'auth.json' : 'containers/auth.json'),
    join(set('XDG_CONFIG_HOME') ?? join(home, '.config'), 'containers/auth.json'),
    // Docker on Windows uses USERPROFILE, even in shells that set HOME.
    ...[...new Set(docker === undefined ? [home, set('USERPROFILE') ?? home] : [])].map((one) =>
      join(one, '.docker/config.json'),
    ),
  ];
}

async function readJson(path: string, problems: string[]): Promise<Json | undefined> {
  try {
    if ((await stat(path)).size > CREDENTIALS_BYTES_MAX) throw new RangeError('too large');
    return parseJson(path, normalizeTextFile(await readFile(path)));
  } catch (error) {
    const reason = errnoOf(error);
    if (reason !== 'ENOENT' && reason !== 'ENOTDIR') problems.push(`${path} cannot be read`);
    return undefined;
  }
}

/** Lookup keys: the registry with the repository's path prefixes, longest first as in Podman. */
function placesOf(registry: string, repository: string): readonly string[] {
  const parts = [registry, ...repository.split('/')];
  return parts.map((_part, index) => parts.slice(0, parts.length - index).join('/'));
}

/** Normalizes a key of `auths` or `credHelpers` to a registry and an optional path. */
function placeOf(key: string): string {
  const url = /^https?:\/\/([^/]+)/.exec(key);
  const place = url?.[1] ?? key.replace(/\/+$/, '');
  return place === 'index.docker.io' || place === 'registry-1.docker.io' ? 'docker.io' : place;
}

/** @throws ImageError if the file is malformed */
export function fromFile(json: Json, places: readonly string[]): Credential | undefined {
  const auths = memberObjectOf(json, 'auths');
  const keys = Object.keys(auths.members);
  for (const place of places) {
    for (const key of keys.filter((one) => placeOf(one) === place)) {
      const credential = credentialOf(objectOf('auths', auths.members[key]));
      if (credential !== undefined) return credential;
    }
  }
  return undefined;
}

function credentialOf(entry: Json): Credential | undefined {
  // Docker has been known to append NUL bytes.
  const pair = Buffer.from(textOf(entry, 'auth'), 'base64').toString().replace(/\0+$/, '');
  const colon = pair.indexOf(':');
  const username = colon < 0 ? textOf(entry, 'username') : pair.slice(0, colon);
  const password = colon < 0 ? textOf(entry, 'password') : pair.slice(colon + 1);
  const [identity, bearer] = [textOf(entry, 'identitytoken'), textOf(entry, 'registrytoken')];
  if (bearer !== '') return { kind: 'bearer', username, secret: secretOf(bearer) };
  if (identity !== '') return { kind: 'identity', username, secret: secretOf(identity) };
  // A helper leaves empty entries behind.
  return password === '' ? undefined : { kind: 'password', username, secret: secretOf(password) };
}

async function fromHelper(
  json: Json,
  registry: string,
  env: Env,
  problems: string[],
): Promise<Credential | undefined> {
  const helpers = memberObjectOf(json, 'credHelpers');
  const key = Object.keys(helpers.members).find((one) => placeOf(one) === registry);
  const name = key === undefined ? textOf(json, 'credsStore') : textOf(helpers, key);
  if (name === '') return undefined;
  const program = `docker-credential-${name}`;
  const answer = await ask(program, registry === 'docker.io' ? HUB_KEY : registry, env);
  // Helpers also exit with an error for an unknown registry.
  if (answer === undefined) {
    problems.push(`${program} gave none`);
    return undefined;
  }
  const said = parseJson(program, answer);
  const [username, secret] = [textOf(said, 'Username'), secretOf(textOf(said, 'Secret'))];
  if (secret.byteLength === 0) return undefined;
  return { kind: username === '<token>' ? 'identity' : 'password', username, secret };
}

/** A helper's output for a registry; undefined if it fails or is not installed. */
function ask(program: string, registry: string, env: Env): Promise<Uint8Array | undefined> {
  if (!/^[\w.-]+$/.test(program)) return Promise.resolve(undefined);
  const options = {
    encoding: 'buffer',
    env: { ...env },
    maxBuffer: CREDENTIALS_BYTES_MAX,
    timeout: HELPER_MS_MAX,
  } as const;
  return new Promise((resolve) => {
    const child = execFile(program, ['get'], options, (error, stdout) => {
      resolve(error === null ? stdout : undefined);
    });
    // A helper may exit without reading its input.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(registry);
  });
}

function secretOf(text: string): Secret {
  return new Secret(Buffer.from(text));
}
