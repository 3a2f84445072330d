/** A certificate from an ACME server, shared by two replicas, and real clients. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  chainOf,
  clientTlsOf,
  openUnverified,
} from '../../../packages/client/src/dialer/handshake.ts';
import { ask, renewUnderLoad, serialIn, type Site } from '../../support/https-load.ts';
import { onHost, withAcme, type Acme } from '../acme.ts';
import type { MeshFixture, Plan, Scenario } from '../fixture.ts';
import { MARKER } from '../host.ts';
import type { Pod } from '../pod.ts';

const NAME = 'shop.example.com';
/** The first two declare HTTP/2. Behind the last, only HTTP/1.1 is expected. */
const [WEB, GRPC, PLAIN] = [8080, 2379, 8081];
const CADDYFILE = `{
  admin off
  auto_https off
  servers {
    protocols h1 h2 h2c
  }
}
:${WEB}, :${PLAIN} {
  respond "{http.request.proto} ${MARKER}"
}
`;
const HEALTH = `syntax = "proto3"; package grpc.health.v1;
message Request {} message Response { int32 status = 1; }
service Health { rpc Check(Request) returns (Response); }`;

function planWith(...certificates: readonly string[]): Plan {
  const http2 = [WEB, GRPC].map((port) => ({ port, mode: 'tls', http2: true }) as const);
  return {
    workloads: { site: { ingress: [...http2, { port: PLAIN, mode: 'tls' }], certificates } },
  };
}

async function startReplica(fixture: MeshFixture, name: string): Promise<Pod> {
  const pod = await fixture.pod(name);
  writeFileSync(join(pod.directory, 'Caddyfile'), CADDYFILE);
  await pod.serve(WEB, 'HOME=$PWD exec caddy run');
  return pod;
}

async function checkClients(pod: Pod, { rootFile }: Acme): Promise<void> {
  const curl = (port: number, option = ''): Promise<string> =>
    onHost(`curl -fsS --noproxy '*' ${option} --cacert ${rootFile} \
      --resolve ${NAME}:${port}:${pod.ipv4} https://${NAME}:${port}`);
  assert.equal(await curl(WEB), `HTTP/2.0 ${MARKER}`);
  assert.equal(await curl(WEB, '--http1.1'), `HTTP/1.1 ${MARKER}`);
  assert.equal(await curl(PLAIN), `HTTP/1.1 ${MARKER}`);

  const page = await onHost(`export HOME=${pod.directory}; cd; mkdir -p .pki/nssdb
    certutil -d sql:.pki/nssdb -N --empty-password
    certutil -d sql:.pki/nssdb -A -n pebble -t C,, -i ${rootFile}
    chromium --headless --no-sandbox --disable-gpu --no-proxy-server --dump-dom \
      --disable-background-networking \
      --host-resolver-rules='MAP ${NAME} ${pod.ipv4}, MAP * ~NOTFOUND' https://${NAME}:${WEB}`);
  assert.ok(page.includes(`HTTP/2.0 ${MARKER}`), page.slice(-2000));

  const url = `http://0.0.0.0:${GRPC}`;
  await pod.serve(
    GRPC,
    `exec etcd --listen-client-urls ${url} --advertise-client-urls ${url} \
    --listen-peer-urls http://127.0.0.1:2380`,
  );
  writeFileSync(join(pod.directory, 'health.proto'), HEALTH);
  const health = await onHost(`cd ${pod.directory}; no_proxy='*' grpcurl -proto health.proto \
    -cacert ${rootFile} -authority ${NAME} ${pod.ipv4}:${GRPC} grpc.health.v1.Health/Check`);
  assert.match(health, /"status": 1/);
}

/** `witan connect` sends the public name too, but needs the pod's own certificate. */
async function checkDialer({ ipv4, directory }: Pod): Promise<void> {
  await onHost(`cd ${directory}; echo ${ipv4} ${NAME} > hosts; mount --bind hosts /etc/hosts`);
  const socket = openUnverified(`${NAME}:${WEB}`, clientTlsOf(undefined));
  try {
    assert.match((await chainOf(socket, NAME)).leaf.subjectAltName ?? '', /\/workload\/site/);
  } finally {
    socket.destroy();
    await onHost('umount /etc/hosts');
  }
}

async function play(fixture: MeshFixture, acme: Acme): Promise<string> {
  const request = join(fixture.directory, 'shop.csr');
  const set = (name: string, chain: string): Promise<unknown> =>
    fixture.witan('certificate', 'set', name, `--chain=${chain}`);
  const create = async (name: string, out: string): Promise<string> => {
    await fixture.witan('certificate', 'request', name, `--name=${NAME}`, `--out=${out}`);
    const chain = await acme.issue(out, NAME);
    await set(name, chain);
    return chain;
  };
  await create('shop/tls', request);
  await fixture.set(planWith('shop/tls'));
  const pod = await startReplica(fixture, 'site-1');
  const hosts = [pod.ipv4, (await startReplica(fixture, 'site-2')).ipv4];
  const site: Site = { hosts, port: WEB, servername: NAME, ca: readFileSync(acme.rootFile) };
  await checkClients(pod, acme);
  await checkDialer(pod);

  const renewed = await acme.issue(request, NAME);
  const during = await renewUnderLoad(site, renewed, () => set('shop/tls', renewed));
  const rekeyed = await create('shop/next', `${request}.next`);
  const more = await renewUnderLoad(site, rekeyed, () => fixture.set(planWith('shop/next')));

  // The CLI checks no value of a name that no workload presents yet.
  for (const key of ['tls.key', 'tls.crt'])
    await fixture.witan('secret', 'set', `shop/bad/${key}`, `--from-file=${renewed}`);
  await fixture.set(planWith('shop/bad', 'shop/next'));
  await pod.logged('ignored an unusable key or chain of shop/bad');
  assert.equal((await ask(site, pod.ipv4)).serial, serialIn(rekeyed));
  await pod.stopSidecar();
  await pod.startSidecar();
  assert.equal((await ask(site, pod.ipv4)).serial, serialIn(rekeyed));
  return `no failure in ${during} requests during a renewal, and ${more} during a change of keys`;
}

export const HTTPS: Readonly<Record<string, Scenario>> = {
  https: {
    summary: 'an ACME certificate serves curl, Chromium and grpcurl, and is renewed under load',
    programs: [
      'pebble',
      'pebble-challtestsrv',
      'lego',
      'caddy',
      'etcd',
      'chromium',
      'certutil',
      'grpcurl',
      'openssl',
    ],
    run: (fixture) => withAcme(join(fixture.directory, 'acme'), (acme) => play(fixture, acme)),
  },
};
