/** A generated pod that uses the transit API and gets a JWT-SVID as soon as it starts. */
import assert from 'node:assert/strict';
import { validateJwtSvid, type TokenKeySet } from '@witan/keys';
import { inOtherNamespace, install } from '../other-namespace.ts';
import type { KubernetesFixture } from '../fixture.ts';

/** Like Vault, it does not wait for the transit API. It prints a decrypted text and a token. */
const PROGRAM = `(async () => {
  const headers = { 'x-vault-token': fs.readFileSync('/witan/transit/token', 'utf8') };
  const transit = async (operation, fields) => {
    const url = 'http://127.0.0.1:8209/v1/transit/' + operation + '/unseal';
    const response = await fetch(url, { method: 'PUT', headers, body: JSON.stringify(fields) });
    return (await response.json()).data;
  };
  const sealed = await transit('encrypt', { plaintext: btoa('unsealed') });
  console.log(atob((await transit('decrypt', sealed)).plaintext));
  const createConnection = () => net.connect('/witan/workload-api.sock');
  const call = http2.connect('http://localhost', { createConnection }).request({
    ':method': 'POST',
    ':path': '/SpiffeWorkloadAPI/FetchJWTSVID',
    'content-type': 'application/grpc',
    'workload.spiffe.io': 'true',
  });
  // A gRPC frame with the audience "db".
  call.end(Buffer.from([0, 0, 0, 0, 4, 10, 2, 100, 98]));
  console.log(Buffer.concat(await call.toArray()).toString().match(/eyJ[\\w.-]+/)[0]);
  process.exit();
})()`;

const JOB = {
  apiVersion: 'batch/v1',
  kind: 'Job',
  metadata: { name: 'tokens' },
  spec: {
    backoffLimit: 0,
    template: {
      metadata: { annotations: { 'witan.dev/transit-keys': 'unseal', 'witan.dev/logs': 'app' } },
      spec: {
        runtimeClassName: 'kata-qemu-snp',
        restartPolicy: 'Never',
        securityContext: {
          runAsUser: 1000,
          runAsNonRoot: true,
          seccompProfile: { type: 'RuntimeDefault' },
        },
        containers: [
          {
            name: 'app',
            image: 'localhost/witan/cli:0.5.0',
            command: ['/usr/local/bin/node', '-e', PROGRAM],
            securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
          },
        ],
      },
    },
  },
};

/** @throws Error if the pod fails, or the exported keys do not validate its token */
export async function checkTokens(fixture: KubernetesFixture): Promise<void> {
  await inOtherNamespace(fixture, 'tokens', async (owner) => {
    const { cluster } = owner;
    await cluster.apply((await install(owner, '--replicas', '1')).stdout);
    const file = owner.write('tokens.json', JSON.stringify(JOB));
    await owner.witan(['deploy', '-f', file, '--namespace', cluster.namespace]);
    await cluster.kubectl('wait', '--for=condition=Complete', 'job/tokens', '--timeout=120s');
    const [text, token = ''] = (await cluster.kubectl('logs', 'job/tokens', '-c', 'app')).split(
      '\n',
    );
    assert.equal(text, 'unsealed');
    const exported = await owner.ask(['jwks', '--out', 'public', '--json']);
    const { clusterId } = JSON.parse(exported) as { clusterId: string };
    const keySet = JSON.parse(owner.read('public/jwks.json')) as TokenKeySet;
    const trustDomain = `witan-${clusterId.slice(0, 16)}`;
    const { spiffeId } = await validateJwtSvid(token, { keySet, trustDomain, audience: 'db' });
    assert.equal(spiffeId, `spiffe://${trustDomain}/workload/tokens`);
  });
}
