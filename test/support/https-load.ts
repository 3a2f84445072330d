/** HTTPS requests without retries, on new connections and on one that stays open. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { Agent, get } from 'node:https';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { until } from '@witan/suite/until';

/** The replicas of a site. */
export interface Site {
  readonly hosts: readonly string[];
  readonly port: number;
  readonly servername: string;
  readonly ca: Buffer;
}

/** The serial number of a chain's leaf. */
export function serialIn(chainFile: string): string {
  return new X509Certificate(readFileSync(chainFile)).serialNumber;
}

/** One verified request. */
export function ask(
  site: Site,
  host: string,
  agent: Agent | false = false,
): Promise<{ readonly serial: string; readonly body: string }> {
  return new Promise((resolve, reject) => {
    get({ ...site, host, agent, signal: AbortSignal.timeout(30_000) }, (response) => {
      if (response.statusCode !== 200) reject(new Error(`status ${response.statusCode}`));
      const serial = (response.socket as TLSSocket).getPeerCertificate().serialNumber;
      text(response).then((body) => resolve({ serial, body }), reject);
    }).on('error', reject);
  });
}

/** Sends requests until every replica presents the chain. @returns their number */
export async function renewUnderLoad(
  site: Site,
  chainFile: string,
  renew: () => Promise<unknown>,
): Promise<number> {
  const [wanted, waiting, stop] = [serialIn(chainFile), new Set(site.hosts), new AbortController()];
  const open = new Agent({ keepAlive: true, maxCachedSessions: 0 });
  let count = 0;
  const send = async (host: string, agent: Agent | false): Promise<void> => {
    while (!stop.signal.aborted) {
      const { serial } = await ask(site, host, agent);
      if (agent) assert.notEqual(serial, wanted, 'the open connection was replaced');
      else if (serial === wanted) waiting.delete(host);
      count += 1;
    }
  };
  const control = async (): Promise<void> => {
    await renew();
    await until('the new chain', 90_000, () => Promise.resolve(waiting.size === 0 || undefined));
    stop.abort();
  };
  try {
    for (const host of site.hosts) await ask(site, host, open);
    await Promise.all([
      control(),
      ...site.hosts.flatMap((host) => [send(host, open), send(host, false)]),
    ]);
    return count;
  } finally {
    stop.abort();
    open.destroy();
  }
}
