/** A real PostgreSQL whose passwords are an imported secret and a derived text secret. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { realpathSync } from 'node:fs';
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from '@witan/devcluster';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, describe, expect, it } from 'vitest';
import { findProgram } from '../mesh/machine.ts';
import { useDeployment } from '../support/deployment.ts';
import { eventually, setManifest, startPod, withoutLeader } from './support.ts';

const WITAN = join(import.meta.dirname, '../../scripts/bin/witan.mjs');
const INITDB = findProgram('initdb');
/** PostgreSQL refuses to run as root. */
const USER = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};

describe('PostgreSQL', skipUnless(INITDB !== undefined, 'PostgreSQL is not installed'), () => {
  const test = useDeployment();
  const program = (name: string): string => join(dirname(realpathSync(INITDB ?? '')), name);
  let [home, port] = ['', 0];
  let server: ChildProcess | undefined;

  afterAll(async () => {
    if (server?.exitCode === null && server.kill('SIGQUIT')) await once(server, 'exit');
    if (home !== '') await rm(home, { recursive: true, force: true });
  });

  /** Pipes the value into the executable. */
  async function importPassword(password: string): Promise<void> {
    const { ownerKeyFile, options } = test.current;
    const argv = [WITAN, 'secret', 'set', 'db-password', '--owner-key', ownerKeyFile, ...options];
    const running = promisify(execFile)(process.execPath, argv);
    running.child.stdin?.end(password);
    await running;
  }

  async function query(user: string, password: string, sql: string): Promise<string> {
    const argv = ['-X', '-At', '-h', '127.0.0.1', '-p', String(port), '-U', user, '-c', sql];
    const env = { PGPASSWORD: password, PGDATABASE: 'postgres' };
    return (await promisify(execFile)(program('psql'), argv, { env })).stdout.trim();
  }

  async function start(passwordFile: string): Promise<void> {
    home = await mkdtemp(join(tmpdir(), 'witan-postgres-'));
    await chmod(home, 0o777);
    // The server's user cannot enter the test's directory, where the pod's volume is.
    await writeFile(join(home, 'pwfile'), await readFile(passwordFile), { mode: 0o644 });
    const options = { cwd: home, env: {}, ...USER };
    const login = ['-U', 'postgres', '-A', 'scram-sha-256', '--pwfile', 'pwfile'];
    const argv = [...login, '--no-sync', '--locale=C', 'data'];
    await promisify(execFile)(program('initdb'), argv, options);
    [port = 0] = await freePorts(1);
    const listen = ['-D', 'data', '-h', '127.0.0.1', '-p', String(port), '-k', ''];
    server = spawn(program('postgres'), listen, { ...options, stdio: 'ignore' });
  }

  it('starts with an imported password, which changes during a failover', async () => {
    const [first, second] = ['an existing password', 'its-successor'];
    await importPassword(first);
    const imported = { importedSecrets: ['db-password'] };
    const shared = { secrets: [{ name: 'reader', kind: 'shared', format: 'text' }] };
    await setManifest(test, { orders: { ...imported, ...shared }, storefront: shared });
    const [db, web] = [await startPod(test, 'orders'), await startPod(test, 'storefront')];
    const secret = (pod: typeof db, name: string): Promise<string> =>
      readFile(join(pod.directory, 'secrets', name), 'utf8');
    await expect(secret(web, 'db-password')).rejects.toThrow('ENOENT');

    await start(join(db.directory, 'secrets', 'db-password'));
    expect(await eventually(() => query('postgres', first, 'select 1'))).toBe('1');
    await expect(query('postgres', second, 'select 1')).rejects.toThrow('authentication failed');

    const role = `create role reader login password '${await secret(db, 'reader')}'`;
    await query('postgres', first, role);
    expect(await query('reader', await secret(web, 'reader'), 'select user')).toBe('reader');

    await withoutLeader(test, () => importPassword(second));
    await eventually(async () => expect(await secret(db, 'db-password')).toBe(second));
    await query(
      'postgres',
      first,
      `alter role postgres password '${await secret(db, 'db-password')}'`,
    );
    expect(await query('postgres', second, 'select 2')).toBe('2');
    for (const pod of [db, web]) await pod.stop();
  });
});
