/** All programs of the example shop. This file runs in the images that the test builds. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer, type IncomingMessage } from 'node:http';
import { createServer, get } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const SCHEMA = '/var/lib/orders/schema';
const own = (name: string): Buffer => readFileSync(`/witan/${name}.pem`);
const hashOf = (file: string): string =>
  createHash('sha256').update(readFileSync(file)).digest('hex');

function listen(answer: () => Promise<string>): void {
  createServer({ key: own('key'), cert: own('cert') }, (_request, response) => {
    answer().then(
      (body) => response.end(body),
      (error: unknown) => response.writeHead(502).end(String(error)),
    );
  }).listen(8443);
}

async function call(url: string): Promise<string> {
  const request = get(url, {
    ca: own('mesh-ca'),
    allowPartialTrustChain: true,
    agent: false,
    signal: AbortSignal.timeout(20_000),
  });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return await text(response);
}

if (existsSync('/dev/sev-guest')) throw new Error("a workload can reach the processor's key");
process.on('SIGTERM', () => process.exit(0));
const [command = ''] = process.argv.slice(2);
if (command === 'migrate') {
  writeFileSync(SCHEMA, 'migrated');
} else if (command === 'serve') {
  listen(async () => {
    const database = hashOf(process.env['DATABASE_PASSWORD_FILE'] ?? '');
    const state = { schema: readFileSync(SCHEMA, 'utf8'), payments: hashOf('/payments/key') };
    return await Promise.resolve(JSON.stringify({ ...state, database }));
  });
} else if (command === '--listen') {
  listen(() => call(process.argv.at(-1) ?? ''));
} else if (command.startsWith('--orders=')) {
  createHttpServer((_request, response) => {
    process.stdout.write('the admin port was called\n');
    response.writeHead(404).end('private');
  }).listen(9000, '127.0.0.1');
  process.stdout.write(readFileSync('/etc/resolv.conf'));
  for (;;) {
    const orders = await call(command.slice('--orders='.length)).catch(String);
    const storefront = await call('https://storefront').catch(() => 'denied');
    process.stdout.write(`orders: ${orders}\nstorefront: ${storefront}\n`);
    await sleep(5_000);
  }
} else {
  // The catalogue, which is not confidential.
  setInterval(() => undefined, 60_000);
}
