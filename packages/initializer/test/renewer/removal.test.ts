import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClientError, type Client } from '@witan/client';
import { expect, it, onTestFinished } from 'vitest';
import { pemBlocks } from '@witan/keys';
import { OwnCluster } from '../../src/shared/own-cluster.ts';
import { writeRemoval } from '../../src/renewer/removal.ts';
import { Authority, newKey } from '../mesh/support.ts';

it('closes the mesh of a refused pod only if its own certificate is revoked', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'witan-removal-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const authority = new Authority();
  const [own, other] = [authority.issue('web', newKey()), authority.issue('db', newKey())];
  await writeFile(join(directory, 'cert.pem'), own.chainPem);
  const cluster = new OwnCluster({}, { floorDirectory: '', outputDirectory: directory });
  const pod = { workload: 'web', mesh: { udpIn: [], udpOut: [], metrics: false, evidence: false } };
  const check = (getRevocations: () => Promise<unknown>): Promise<boolean> => {
    const client = { getRevocations, close: () => undefined } as Client;
    return writeRemoval(() => Promise.resolve(client), cluster, pod, {
      directory,
      group: undefined,
    });
  };
  const lists = () =>
    Promise.resolve({ revocationLists: authority.trust().crlPems.flatMap(pemBlocks) });

  authority.revoked.push(other.serial);
  expect(await check(lists)).toBe(false);
  authority.revoked.push(own.serial);
  expect(await check(() => Promise.reject(new ClientError('CLIENT_UNREACHABLE')))).toBe(false);
  expect(await readdir(directory)).not.toContain('mesh.json');

  expect(await check(lists)).toBe(true);
  expect(await readFile(join(directory, 'mesh.json'), 'utf8')).toBe('{"workloads":{}}\n');
  expect(pemBlocks(await readFile(join(directory, 'crl.pem'), 'utf8'))).toHaveLength(2);
});
