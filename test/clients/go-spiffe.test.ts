/** Two go-spiffe workloads, across a rotation and a failover. The tests build on each other. */
import {
  execFile,
  spawn,
  spawnSync,
  type ChildProcessWithoutNullStreams,
} from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { useDeployment } from '../support/deployment.ts';
import { eventually, rotate, setManifest, startPod, withoutLeader } from './support.ts';

const hasGo = spawnSync('go', ['version']).error === undefined;
const ISSUER = 'https://tokens.example.com/shop';

interface Identity {
  readonly id: string;
  readonly serial: string;
  readonly roots: number;
  readonly tokenKeys: number;
}

/** A process of go-spiffe/main.go. */
class Workload {
  readonly process: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string, undefined>;

  constructor(program: string, socket: string) {
    this.process = spawn(program, { env: { SPIFFE_ENDPOINT_SOCKET: socket } });
    this.process.stderr.pipe(process.stderr);
    this.#lines = createInterface(this.process.stdout)[Symbol.asyncIterator]();
  }

  async run<Value = string>(...words: readonly string[]): Promise<Value> {
    this.process.stdin.write(`${words.join(' ')}\n`);
    const { value: line = '{"error": "the process has exited"}' } = await this.#lines.next();
    const { value, error } = JSON.parse(line) as { value: Value; error?: string };
    if (error !== undefined) throw new Error(error);
    return value;
  }
}

/** Modules and compiled packages are cached between runs. */
async function build(program: string): Promise<void> {
  const cache = join(tmpdir(), 'witan-go');
  const caches = { GOMODCACHE: join(cache, 'modules'), GOCACHE: join(cache, 'build') };
  await promisify(execFile)('go', ['build', '-modcacherw', '-buildvcs=false', '-o', program], {
    cwd: join(import.meta.dirname, 'go-spiffe'),
    env: { ...process.env, ...caches },
  });
}

describe('go-spiffe', skipUnless(hasGo, 'go is not installed'), () => {
  const test = useDeployment();
  let client: Workload;
  let server: Workload;
  let address = '';
  let clientId = '';
  let serverId = '';

  const dial = (): Promise<string> => client.run('dial', address, serverId);
  const keyOf = (token: string): string => token.split('.')[0] ?? '';

  /** Whether the server accepts the token with its own bundle, and through the Workload API. */
  async function accepts(token: string, audience = 'receipts'): Promise<readonly boolean[]> {
    const isValid = (command: string): Promise<boolean> =>
      server.run(command, audience, token).then(Boolean, () => false);
    return [await isValid('validate-with-bundle'), await isValid('validate-with-api')];
  }

  /** Performs a step, and waits until both have a new certificate and `count` roots and keys. */
  async function rotateRoot(step: string, count: number): Promise<void> {
    const serials = [];
    for (const one of [client, server]) serials.push((await one.run<Identity>('identity')).serial);
    await rotate(test, 'root', step);
    for (const [at, one] of [client, server].entries()) {
      const before = serials[at];
      await eventually(async () => {
        const identity = await one.run<Identity>('identity');
        expect(identity).toMatchObject({ roots: count, tokenKeys: count });
        expect(identity.serial).not.toBe(before);
      });
    }
    expect(await dial()).toBe('hello');
  }

  beforeAll(async () => {
    const program = join(test.directory, 'go-spiffe');
    await build(program);
    await setManifest(test, {}, { tokenIssuer: ISSUER });
    client = new Workload(program, (await startPod(test, 'orders')).socket);
    server = new Workload(program, (await startPod(test, 'receipts')).socket);
    ({ id: clientId } = await client.run<Identity>('identity'));
    ({ id: serverId } = await server.run<Identity>('identity'));
    address = await server.run('listen', clientId);
  }, 600_000);

  afterAll(() => {
    for (const one of [client, server]) one.process.kill();
  });

  it('connects with X.509-SVIDs, and only to the expected peer', async () => {
    expect(clientId).toMatch(/^spiffe:\/\/witan-[0-9a-f]{16}\/workload\/orders$/);
    expect(await dial()).toBe('hello');
    await expect(client.run('dial', address, clientId)).rejects.toThrow('unexpected ID');
  });

  it('fetches a JWT-SVID that names the issuer and the simulation (I11)', async () => {
    const token = await client.run('token', 'receipts');
    expect(await server.run('validate-with-bundle', 'receipts', token)).toMatchObject({
      sub: clientId,
      iss: ISSUER,
      aud: ['receipts'],
      'dev.witan.simulated': true,
    });
    expect(await accepts(token)).toEqual([true, true]);
    expect(await accepts(token, 'payments')).toEqual([false, false]);
    expect(await client.run('token', 'receipts', clientId)).toBe(token);
    await expect(client.run('token', 'receipts', serverId)).rejects.toThrow('PermissionDenied');
  });

  it('accepts tokens of the previous key until the root is retired', async () => {
    const old = await client.run('token', 'receipts');
    await rotateRoot('prepare', 2);
    expect(keyOf(await client.run('token', 'receipts'))).toBe(keyOf(old));
    await rotateRoot('activate', 2);
    const next = await client.run('token', 'receipts');
    expect(keyOf(next)).not.toBe(keyOf(old));
    expect([await accepts(old), await accepts(next)].flat()).toEqual([true, true, true, true]);
    await rotateRoot('retire', 1);
    expect([await accepts(old), await accepts(next)].flat()).toEqual([false, false, true, true]);
  });

  it('gets tokens during a failover', async () => {
    await withoutLeader(test, async () => {
      const token = await eventually(() => client.run('token', 'failover'));
      expect(await accepts(token, 'failover')).toEqual([true, true]);
    });
  });

  it('gets no token once its workload is removed, not even a cached one', async () => {
    await client.run('token', 'receipts');
    await setManifest(test, { orders: null });
    const isDenied = (audience: string): Promise<void> =>
      expect(client.run('token', audience)).rejects.toThrow('PermissionDenied');
    await eventually(() => isDenied('receipts'));
    await isDenied('another');
    expect(await server.run('token', 'orders')).toMatch(/^ey/);
  });
});
