import { chmod, mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { inspect } from 'node:util';
import { describe, expect, it } from 'vitest';
import { parseChallenges } from '../src/registry/challenge.ts';
import { findCredential, type Env } from '../src/registry/credentials.ts';
import { logIn } from '../src/registry/login.ts';
import { temporary } from './support.ts';

const base64 = (text: string): string => Buffer.from(text).toString('base64');
const entry = (secret: string): object => ({ auth: base64(`user:${secret}`) });

/** Username and secret that are found for an image. */
async function found(image: string, env: Env): Promise<string | undefined> {
  const slash = image.indexOf('/');
  const [registry, repository] = [image.slice(0, slash), image.slice(slash + 1)];
  const { credential } = await findCredential({ registry, repository }, env);
  if (credential === undefined) return undefined;
  const { kind, username, secret } = credential;
  return `${kind} ${username} ${Buffer.from(secret.expose()).toString()}`;
}

async function writeJson(path: string, value: unknown): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, typeof value === 'string' ? value : JSON.stringify(value));
}

describe('credentials', () => {
  it('are read from a file that PowerShell wrote', async () => {
    await using home = await temporary();
    const text = `\uFEFF${JSON.stringify({ auths: { 'a.example': entry('a') } })}\r\n`;
    await writeFile(join(home.path, 'config.json'), text, 'utf16le');
    expect(await found('a.example/app', { DOCKER_CONFIG: home.path })).toBe('password user a');
  });

  it('are found under every name that Docker and Podman give a registry', async () => {
    await using home = await temporary();
    const env = { HOME: home.path };
    await writeJson(join(home.path, '.docker/config.json'), {
      auths: {
        'https://index.docker.io/v1/': entry('hub:with colon'),
        'https://a.example/v2/': entry('a'),
        'b.example': { username: 'user', password: 'b' },
        'b.example/team': entry('team'),
        'b.example/team/app': entry('app'),
        'c.example:5000': { ...entry('no'), identitytoken: 'identity' },
        'd.example': { registrytoken: 'bearer' },
        'e.example': {},
      },
    });
    expect(await found('docker.io/library/alpine', env)).toBe('password user hub:with colon');
    expect(await found('a.example/app', env)).toBe('password user a');
    expect(await found('b.example/other/app', env)).toBe('password user b');
    expect(await found('b.example/team/other', env)).toBe('password user team');
    expect(await found('b.example/team/app', env)).toBe('password user app');
    expect(await found('c.example:5000/app', env)).toBe('identity user identity');
    expect(await found('d.example/app', env)).toBe('bearer  bearer');
    expect(await found('e.example/app', env)).toBeUndefined();
    expect(await found('c.example/app', env)).toBeUndefined();
    expect(await found('example/app', env)).toBeUndefined();
  });

  it('are found in the user profile on Windows, with or without HOME', async () => {
    await using home = await temporary();
    await writeJson(join(home.path, '.docker/config.json'), { auths: { 'a.example': entry('a') } });
    for (const env of [{}, { HOME: join(home.path, 'shell') }]) {
      expect(await found('a.example/app', { ...env, USERPROFILE: home.path })).toBe(
        'password user a',
      );
    }
  });

  it('come from the first file that has them', async () => {
    await using home = await temporary();
    const at = (path: string): string => join(home.path, path);
    const places = [
      ['own.json', { REGISTRY_AUTH_FILE: at('own.json') }],
      ['docker/config.json', { DOCKER_CONFIG: at('docker') }],
      ['run/containers/auth.json', { XDG_RUNTIME_DIR: at('run') }],
      ['config/containers/auth.json', { XDG_CONFIG_HOME: at('config') }],
    ] as const;
    let env: Env = { HOME: at('home') };
    await writeJson(at('home/.docker/config.json'), { auths: { 'a.example': entry('home') } });
    expect(await found('a.example/app', env)).toBe('password user home');
    for (const [path, variables] of places.toReversed()) {
      await writeJson(at(path), { auths: { 'a.example': entry(path) } });
      env = { ...env, ...variables };
      expect(await found('a.example/app', env)).toBe(`password user ${path}`);
    }
    expect(await found('b.example/app', env)).toBeUndefined();
  });

  it('come from helpers', async () => {
    await using home = await temporary();
    const script = `#!/bin/sh
[ "$1" = get ] || exit 2
read -r server
case $server in
  https://index.docker.io/v1/) echo '{"ServerURL":"x","Username":"<token>","Secret":"hub"}';;
  a.example) echo '{"ServerURL":"x","Username":"user","Secret":"a"}';;
  b.example) echo 'secret rubbish';;
  *) echo 'credentials not found in native keychain'; exit 1;;
esac
`;
    const program = join(home.path, 'docker-credential-test');
    await writeFile(program, script);
    await chmod(program, 0o700);
    const env = { DOCKER_CONFIG: home.path, PATH: `${home.path}:/usr/bin:/bin` };
    const config = join(home.path, 'config.json');
    await writeJson(config, {
      credsStore: 'test',
      auths: { 'a.example': {}, 'c.example': entry('c') },
    });
    expect(await found('docker.io/library/alpine', env)).toBe('identity <token> hub');
    expect(await found('a.example/app', env)).toBe('password user a');
    expect(await found('b.example/app', env)).toBeUndefined();
    expect(await found('c.example/app', env)).toBe('password user c');
    await writeJson(config, { credsStore: 'missing', credHelpers: { 'a.example': 'test' } });
    expect(await found('a.example/app', env)).toBe('password user a');
    const { told } = await findCredential({ registry: 'b.example', repository: 'app' }, env);
    expect(told).toBe('without credentials; docker-credential-missing gave none');
    await writeJson(config, { credsStore: '../docker-credential-test' });
    expect(await found('a.example/app', env)).toBeUndefined();
  });

  it('stay out of what is said of a damaged file', async () => {
    await using home = await temporary();
    const secret = 'c2VjcmV0OnNlY3JldA';
    const wrong = [
      `{"auths": "${secret}`,
      `{"auths": ["${secret}"]}`,
      `{"auths": {"a.example": "${secret}"}}`,
    ];
    for (const text of wrong) {
      await writeJson(join(home.path, 'config.json'), text);
      const asked = { registry: 'a.example', repository: 'app' };
      const answer = await findCredential(asked, { DOCKER_CONFIG: home.path });
      expect(answer.credential).toBeUndefined();
      expect(answer.told).toContain(home.path);
      expect(inspect(answer)).not.toContain(secret);
    }
  });
});

describe('the demand of a registry', () => {
  it.each([
    ['Basic realm="Registry Realm"', [['basic', { realm: 'Registry Realm' }]]],
    [
      'Bearer realm="https://a.example/token",service="a",scope="repository:a/b:pull,push"',
      [
        [
          'bearer',
          { realm: 'https://a.example/token', service: 'a', scope: 'repository:a/b:pull,push' },
        ],
      ],
    ],
    [
      'Negotiate, BEARER Realm=plain , service="q\\"uoted", basic realm=""',
      [
        ['negotiate', {}],
        ['bearer', { realm: 'plain', service: 'q"uoted' }],
        ['basic', { realm: '' }],
      ],
    ],
    ['', []],
    ['"', []],
  ] as const)('is read from %s', (header, expected) => {
    const challenges = parseChallenges(header).map(({ scheme, parameters }) => [
      scheme,
      Object.fromEntries(parameters),
    ]);
    expect(challenges).toEqual(expected);
  });

  it('is not met where the password would travel in the open', async () => {
    const asked: string[] = [];
    const request = {
      http: ({ url }: { readonly url: string }) => {
        asked.push(url);
        return Promise.reject(new Error('asked'));
      },
      silenceMsMax: 1,
      repository: 'app',
      credential: undefined,
      header: 'Bearer realm="http://token.example/"',
    };
    expect(await logIn({ ...request, allowPlain: false })).toBeUndefined();
    expect(asked).toEqual([]);
    await expect(logIn({ ...request, allowPlain: true })).rejects.toThrow('asked');
  });

  it('is read in a moment, whatever it is', () => {
    const before = process.cpuUsage();
    for (const part of ['a ', 'a=', 'a="', '"\\', 'a="b" ', ',', 'a=b,'])
      parseChallenges(part.repeat(8000));
    // Microseconds of CPU, which other programs on the machine do not add to.
    expect(process.cpuUsage(before).user).toBeLessThan(2_000_000);
  });
});
