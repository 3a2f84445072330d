/** A simulated guest, and its requests to the key brokers of a development cluster. */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http';
import { request } from 'node:https';
import { parseCertificateTable } from '@witan/attestation';
import { fromHex } from '@witan/core';
import type { DevCluster } from '@witan/devcluster';
import { snpJson } from '@witan/evidence/testing';
import { inProcessEvidenceProvider } from '@witan/tee-sim';
import { commonVendor } from '@witan/tee-sim/testing';

/** Returns the evidence over some report data, as the guest components write it. */
export type Attester = (reportData: Uint8Array) => Promise<unknown>;

/** The attester of a pod with this initdata, whose host supplies AMD's certificates and CRL. */
export async function attesterOf(cluster: DevCluster, initdataFile: string): Promise<Attester> {
  const provider = inProcessEvidenceProvider(commonVendor('Genoa'), {
    measurement: fromHex(await cluster.tee.measure('initializer')),
    hostData: createHash('sha256')
      .update(await readFile(initdataFile))
      .digest(),
  });
  return async (reportData) => {
    const padded = new Uint8Array(64);
    padded.set(reportData);
    const { report, endorsements } = await provider.collect(padded);
    const { certificateTable = new Uint8Array(0), root, crl } = endorsements;
    const { vcek, intermediate } = parseCertificateTable(certificateTable);
    const chain = Object.entries({ VCEK: vcek, ASK: intermediate, ARK: root, CRL: crl }).map(
      ([type, der]) => ({ cert_type: type, data: [...(der ?? [])] }),
    );
    return JSON.parse(snpJson(report, chain)) as unknown;
  };
}

/** An HTTP request. */
export interface BrokerRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: OutgoingHttpHeaders;
  readonly body: string;
}

/** An HTTP response. */
export interface BrokerResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** A key broker, and what a guest knows about it. */
export interface BrokerTarget {
  /** The replica's listen address. */
  readonly address: string;
  readonly servername: string;
  /** The root CA, in PEM. */
  readonly ca: string;
}

/** Sends one request over a verified TLS connection. */
export function send(
  { address, ...trust }: BrokerTarget,
  { body, ...head }: BrokerRequest,
): Promise<BrokerResponse> {
  const { hostname: host, port } = new URL(`https://${address}`);
  return new Promise((resolve, reject) => {
    const sent = request({ ...head, ...trust, host, port, agent: false }, (response) => {
      const { statusCode: status = 0, headers } = response;
      response.toArray().then((chunks: Buffer[]) => {
        resolve({ status, headers, body: Buffer.concat(chunks).toString() });
      }, reject);
    });
    sent.once('error', reject).end(body);
  });
}
