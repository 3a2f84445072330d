/** Pebble and its DNS server on the loopback of the test's namespace, with lego as the client. */
import assert from 'node:assert/strict';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Program, shell, until } from './machine.ts';

const [API, MANAGEMENT] = ['127.0.0.1:14000', '127.0.0.1:15000'];
const [DNS, ZONE] = ['127.0.0.1:8053', '127.0.0.1:8055'];

/** A running ACME server. */
export interface Acme {
  readonly rootFile: string;
  /** Answers a DNS-01 challenge. @returns the file with the chain */
  readonly issue: (request: string, name: string) => Promise<string>;
}

/** Runs a script on the host, which must succeed. */
export async function onHost(script: string): Promise<string> {
  const { code, output } = await new Program(['sh', '-ec', script]).finish(90_000);
  assert.equal(code, 0, `${script}\n${output}`);
  return output;
}

export async function withAcme<Value>(
  directory: string,
  use: (acme: Acme) => Promise<Value>,
): Promise<Value> {
  mkdirSync(directory);
  const path = (name: string): string => join(directory, name);
  const [certificate, privateKey, rootFile] = [path('api.crt'), path('api.key'), path('root.crt')];
  shell(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble \
    -addext subjectAltName=IP:127.0.0.1 -keyout ${privateKey} -out ${certificate}`);
  const pebble = {
    listenAddress: API,
    managementListenAddress: MANAGEMENT,
    certificate,
    privateKey,
  };
  writeFileSync(path('pebble.json'), JSON.stringify({ pebble }));
  const hook = `printf '{"host":"%s","value":"%s"}' "$2" "$3" | curl -fsS -d @- ${ZONE}/set-txt`;
  writeFileSync(path('hook'), `#!/bin/sh\n${hook}\n`, { mode: 0o755 });
  const servers = [
    `pebble-challtestsrv -dns01 ${DNS} -management ${ZONE} -http01= -https01= -tlsalpn01=`,
    `env PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -dnsserver ${DNS} -config pebble.json`,
  ].map((command) => new Program(['sh', '-ec', `cd ${directory}; exec ${command}`]));
  let issued = 0;
  const issue: Acme['issue'] = async (request, name) => {
    await onHost(`cd ${directory}; export EXEC_PATH=./hook EXEC_POLLING_INTERVAL=1
      LEGO_CA_CERTIFICATES=api.crt lego --server https://${API}/dir --path . -a -m a@example.com \
        --csr ${request} --dns exec --dns.resolvers ${DNS} --dns.disable-cp run`);
    const file = path(`${(issued += 1)}.crt`);
    copyFileSync(path(`certificates/${name}.crt`), file);
    return file;
  };
  try {
    await until(
      () => `Pebble: ${servers.map(({ output }) => output).join('')}`,
      () => [API, MANAGEMENT, DNS, ZONE].every((one) => shell('ss -Hltun').includes(one)),
    );
    await onHost(`curl -fsS --cacert ${certificate} -o ${rootFile} https://${MANAGEMENT}/roots/0`);
    return await use({ rootFile, issue });
  } finally {
    for (const server of servers) server.signal();
  }
}
