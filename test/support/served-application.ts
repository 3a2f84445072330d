/** Versions of an application with a `tls` port, and certificates from real initializers. */
import assert from 'node:assert/strict';
import { hash, randomUUID } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { runInitializer, type Deployment } from '@witan/devcluster';

async function initdataOf(deployment: Deployment, version: number): Promise<Buffer> {
  // Blank lines change only its digest.
  const padding = '\n'.repeat(version - 1);
  return Buffer.concat([await deployment.initdata('orders'), Buffer.from(padding)]);
}

/** Writes a file of the application `shop`, whose workload `orders` serves port 8000. */
export async function writeVersion(deployment: Deployment, version: number): Promise<string> {
  const first = hash('sha256', await initdataOf(deployment, 1));
  const own = hash('sha256', await initdataOf(deployment, version));
  const text = (await readFile(deployment.manifestFile, 'utf8')).replaceAll(first, own);
  const document = JSON.parse(text) as { workloads: { orders: { referenceValues: object[] } } };
  const orders = {
    application: 'shop',
    referenceValues: document.workloads.orders.referenceValues,
    dnsNames: ['llm.shop.svc'],
    secrets: [{ name: 'model-key', kind: 'shared' }],
  };
  const ingress = [8000, 8001].map((port) => ({ port, mode: 'tls' }));
  const mesh = { workloads: { orders: { namespace: 'shop', address: 1, ingress } } };
  const path = join(dirname(deployment.manifestFile), `version-${version}.json`);
  await writeFile(
    path,
    JSON.stringify({ application: 'shop', ...document, workloads: { orders }, mesh }),
  );
  return path;
}

/** Attests a pod of that version, or of another workload. @returns options for a TLS server */
export async function certify(
  deployment: Deployment,
  pod: number | string,
): Promise<Record<'key' | 'cert', string>> {
  const { cluster, manifestFile } = deployment;
  const name = randomUUID().slice(0, 8);
  const output = join(dirname(manifestFile), name);
  const initdata = await (typeof pod === 'string'
    ? deployment.initdata(pod)
    : initdataOf(deployment, pod));
  const { endpoints } = cluster;
  const ran = await runInitializer(cluster, {
    name,
    initdata,
    endpoints,
    output,
    args: ['--once', '--timeout', '60'],
  });
  assert.equal(ran.exit.exitCode, 0, ran.log);
  const read = (file: string): Promise<string> => readFile(join(output, file), 'utf8');
  return {
    key: await read('key.pem'),
    cert: (await read('cert.pem')) + (await read('mesh-ca.pem')),
  };
}
