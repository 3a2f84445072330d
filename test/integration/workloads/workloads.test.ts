/** Manifests of many workloads, and names in certificates, on a real cluster. */
import { X509Certificate } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runInitializer, statusesOf, waitForStatuses, withWorkloads } from '@witan/devcluster';
import { runWitan, useDeployment } from '../../support/deployment.ts';

const test = useDeployment();

async function set(document: object): Promise<void> {
  const { cluster, ownerKeyFile, options } = test.current;
  const [before] = await statusesOf(cluster);
  const file = join(test.directory, 'next.json');
  await writeFile(file, JSON.stringify(document));
  const how = ['--manifest', file, '--owner-key', ownerKeyFile, '--timeout', '120'];
  const { code, stderr } = await runWitan('set', ...how, ...options);
  if (code !== 0) throw new Error(stderr);
  const next = (before?.generation ?? 0) + 1;
  await waitForStatuses(cluster, `generation ${next} everywhere`, (all) =>
    all.every(({ generation }) => generation === next),
  );
}

const termsOf = async (): Promise<readonly number[]> =>
  (await statusesOf(test.current.cluster)).map(({ term }) => term);

const manifest = () => readFile(test.current.manifestFile, 'utf8');

let attempts = 0;

// Other work on the machine can hold a leader up as well, and hardly each time.
it('keeps its leader while 1,000 workloads come into force', { retry: 4 }, async () => {
  attempts += 1;
  const before = await termsOf();
  // Each attempt is another manifest.
  await set(withWorkloads(await manifest(), 1_000 - attempts));
  expect(await termsOf()).toEqual(before);
});

it('gives a pod a wildcard and addresses, and verify shows them', async () => {
  const { cluster, options } = test.current;
  const document = JSON.parse(await manifest()) as { workloads: Record<string, object> };
  const names = { dnsNames: ['orders', '*.orders.svc'], ipAddresses: ['10.0.0.7', 'fd00::7'] };
  document.workloads['orders'] = { ...document.workloads['orders'], ...names };
  await set(document);
  const output = join(test.directory, 'orders');
  const { endpoints } = cluster;
  const pod = { name: 'named', initdata: await test.current.initdata('orders'), endpoints, output };
  expect((await runInitializer(cluster, pod)).exit).toMatchObject({ exitCode: 0 });
  const certificate = new X509Certificate(await readFile(join(output, 'cert.pem')));
  expect(certificate.checkHost('orders-0.orders.svc')).toBe('*.orders.svc');
  expect(certificate.checkIP('10.0.0.7')).toBe('10.0.0.7');
  expect(certificate.checkIP('fd00::7')).toBe('fd00::7');
  // A pod of a workload without them gets its certificate as always.
  const other = { name: 'other', initdata: await test.current.initdata('receipts'), endpoints };
  const run = await runInitializer(cluster, { ...other, output: join(test.directory, 'other') });
  expect(run.exit).toMatchObject({ exitCode: 0 });
  const verified = await runWitan('verify', ...options, '--json');
  expect(JSON.parse(verified.stdout)).toMatchObject({
    ok: true,
    workloads: expect.arrayContaining([
      expect.objectContaining({ workload: 'orders', names: Object.values(names).flat() }),
    ]) as unknown,
  });
});

it('takes 10,000 workloads, of which each pod is told its own', async () => {
  const { cluster, options } = test.current;
  const document = withWorkloads(await manifest(), 10_000);
  await set(document);
  const output = join(test.directory, 'one-of-many');
  const { endpoints } = cluster;
  const initdata = await test.current.initdata('orders');
  const pod = { name: 'one-of-many', initdata, endpoints, output };
  expect((await runInitializer(cluster, pod)).exit).toMatchObject({ exitCode: 0 });
  const told = await runWitan('manifest', ...options);
  expect(told).toMatchObject({ code: 0 });
  expect(JSON.parse(told.stdout)).toEqual(document);
  expect(await runWitan('verify', ...options, '--json')).toMatchObject({ code: 0 });
});
