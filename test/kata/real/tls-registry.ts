/** The test's registry over HTTPS, as real guests need it. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import { join } from 'node:path';
import type { Registry } from '../registry.ts';
import { atMostOnce, type Rig } from '../rig.ts';

/** For the repositories under `private`, as in a Docker `config.json`. */
export const LOGIN: string = btoa('puller:registry-password');

/** Runs until the test ends. */
export interface TlsRegistry {
  /** Its CA, in PEM. */
  readonly caFile: string;
  /** The path and the `Authorization` header of each request. */
  readonly requests: string[];
  /** While this is set, it answers in the registry's place. */
  handler: RequestListener | undefined;
}

const credentialsOf = atMostOnce(({ directory: cwd }) => {
  const certify = (name: string, more: string): void => {
    const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`;
    const line = `req -x509 ${key} -subj /CN=${name} -out ${name}.crt ${more}`;
    execFileSync('openssl', line.split(' '), { cwd, stdio: 'pipe' });
  };
  certify('ca', '-days 2');
  const leaf = '-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:registry.test';
  certify('registry', `-days 1 -CA ca.crt -CAkey ca.key ${leaf}`);
  const read = (name: string): Buffer => readFileSync(join(cwd, name));
  return { key: read('registry.key'), cert: read('registry.crt') };
});

/** Serves `registry.test` at an address in the test's network namespace. */
export async function serveTls(rig: Rig, registry: Registry, host: string): Promise<TlsRegistry> {
  const caFile = join(rig.directory, 'ca.crt');
  const served: TlsRegistry = { caFile, requests: [], handler: undefined };
  const answer: RequestListener = ({ url = '', headers }, response) => {
    if (/^\/v2\/($|private\/)/.test(url) && headers.authorization !== `Basic ${LOGIN}`) {
      response.writeHead(401, { 'www-authenticate': 'Basic realm="registry"' }).end();
      return;
    }
    try {
      registry.answer(new URL(url, 'https://registry.test'), response);
    } catch (error) {
      response.writeHead(404).end(String(error));
    }
  };
  const server = createServer(credentialsOf(rig), (request, response) => {
    served.requests.push(`${request.url} ${request.headers.authorization ?? ''}`);
    (served.handler ?? answer)(request, response);
  });
  // A busy guest would otherwise reuse a connection just as it closes.
  server.keepAliveTimeout = 0;
  await once(server.listen(443, host), 'listening');
  return served;
}
