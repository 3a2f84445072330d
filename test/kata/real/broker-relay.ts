/**
 * The key broker refuses the sample attester. This relay replaces its evidence by simulated
 * evidence over the same report data and initdata. The data hub calls the broker directly.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { fromHex } from '@witan/core';
import { snpJson } from '@witan/evidence/testing';
import {
  bundledMeasurement,
  inProcessEvidenceProvider,
  loadOrCreateHierarchy,
} from '@witan/tee-sim';
import { send, type BrokerResponse } from '../../support/key-broker-guest.ts';
import { NODE_ADDRESS } from '../rig.ts';
import { RELAY_PORT } from './components.ts';
import { CHIP } from './hardware.ts';
import type { Installation } from './installation.ts';

interface Attestation {
  readonly 'init-data': { readonly body: string };
  readonly 'tee-evidence': { readonly primary_evidence: { readonly report_data: string } };
}

async function withSimulatedEvidence(keys: string, request: Attestation): Promise<object> {
  const { 'init-data': initdata, 'tee-evidence': evidence } = request;
  const reportData = new Uint8Array(64);
  reportData.set(Buffer.from(evidence.primary_evidence.report_data, 'base64'));
  const { report } = await inProcessEvidenceProvider(loadOrCreateHierarchy(keys, 'Genoa'), {
    measurement: fromHex(await bundledMeasurement('initializer')),
    hostData: createHash('sha256').update(initdata.body).digest(),
    chip: CHIP,
  }).collect(reportData);
  const simulated: unknown = JSON.parse(snpJson(report));
  return { ...request, 'tee-evidence': { ...evidence, primary_evidence: simulated } };
}

/** Runs until the test ends. The Coordinators need a manifest. */
export async function startBrokerRelay({ owner, keys }: Installation): Promise<void> {
  const [{ cluster }, name] = [owner, 'witan-key-broker'];
  const template = '-o=jsonpath={.spec.clusterIP}:{.spec.ports[0].port}';
  const broker = {
    address: await cluster.kubectl('get', 'service', name, template),
    servername: `${name}.${cluster.namespace}.svc`,
    ca: await owner.ask(['root-ca']),
  };
  const forward = async (request: IncomingMessage): Promise<BrokerResponse> => {
    const [path, sent] = [request.url ?? '', (await json(request)) as object];
    const changed = path.endsWith('/auth')
      ? { ...sent, tee: 'snp' }
      : await withSimulatedEvidence(keys, sent as Attestation);
    const body = JSON.stringify(changed);
    const headers = { ...request.headers, 'content-length': Buffer.byteLength(body) };
    return await send(broker, { method: 'POST', path, headers, body });
  };
  const server = createServer((request, response) => {
    forward(request).then(
      ({ status, headers, body }) => {
        const cookies = headers['set-cookie']?.map((cookie) => cookie.replace('; Secure', ''));
        response.writeHead(status, { 'set-cookie': cookies ?? [] }).end(body);
      },
      (error: unknown) => response.writeHead(502).end(String(error)),
    );
  });
  await once(server.listen(RELAY_PORT, NODE_ADDRESS), 'listening');
}
