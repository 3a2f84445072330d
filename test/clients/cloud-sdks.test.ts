/**
 * The Python SDKs of AWS and Azure exchange a pod's token files at a stand-in on loopback, which
 * validates them with the files of `witan jwks`. The tests build on each other.
 */
import { execFile, spawnSync } from 'node:child_process';
import { createHash, createPublicKey, verify } from 'node:crypto';
import { once } from 'node:events';
import { readFile, stat } from 'node:fs/promises';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { useDeployment } from '../support/deployment.ts';
import { eventually, setManifest, startPodWith, witan, type RunningPod } from './support.ts';

const hasSdks = spawnSync('python3', ['-c', 'import botocore, azure.identity']).status === 0;
const ISSUER = 'https://tokens.example.com/shop';
const CLOUDS = [
  { name: 'aws', audience: 'sts.amazonaws.com', algorithm: 'ES256' },
  { name: 'azure', audience: 'api://AzureADTokenExchange', algorithm: 'RS256' },
] as const;
const [AWS, AZURE] = CLOUDS;

type Json = Readonly<Record<string, unknown>>;

const decode = (part: string): Json =>
  JSON.parse(Buffer.from(part, 'base64url').toString()) as Json;

describe('cloud SDKs', skipUnless(hasSdks, 'python3 lacks botocore or azure-identity'), () => {
  const test = useDeployment({ slotCount: 1 });
  const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
  let pod: RunningPod;
  let server: Server;
  let url = '';

  /** @returns the token's ID */
  async function validate(token: string | null, cloud: (typeof CLOUDS)[number]): Promise<string> {
    const [header = '', payload = '', signature = ''] = (token ?? '').split('.');
    const { keys } = JSON.parse(await readFile(path('public/jwks.json'), 'utf8')) as {
      keys: Record<string, string>[];
    };
    const jwk = keys.find(({ kid }) => kid === decode(header)['kid']) ?? {};
    const key = createPublicKey({ key: jwk, format: 'jwk' });
    const signed = Buffer.from(`${header}.${payload}`);
    const bytes = Buffer.from(signature, 'base64url');
    expect(verify('sha256', signed, { key, dsaEncoding: 'ieee-p1363' }, bytes)).toBe(true);
    expect([decode(header)['alg'], jwk['alg']]).toEqual([cloud.algorithm, cloud.algorithm]);
    expect(decode(payload)).toMatchObject({ iss: ISSUER, aud: [cloud.audience] });
    expect(Number(decode(payload)['exp']) * 1000).toBeGreaterThan(Date.now());
    return String(decode(payload)['jti']);
  }

  async function answer(route: string, form: URLSearchParams): Promise<string> {
    if (route.endsWith('openid-configuration')) {
      const endpoint = `${url}/tenant/oauth2/v2.0/token`;
      const issuer = `${url}/tenant/v2.0`;
      return JSON.stringify({ issuer, token_endpoint: endpoint, authorization_endpoint: endpoint });
    }
    if (route.startsWith('/tenant/')) {
      const id = await validate(form.get('client_assertion'), AZURE);
      return JSON.stringify({ access_token: id, expires_in: 3600, token_type: 'Bearer' });
    }
    const id = await validate(form.get('WebIdentityToken'), AWS);
    const credentials =
      `<AccessKeyId>${id}</AccessKeyId><SecretAccessKey>s</SecretAccessKey>` +
      '<SessionToken>t</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration>';
    const result = 'AssumeRoleWithWebIdentityResult';
    return `<Response><${result}><Credentials>${credentials}</Credentials></${result}></Response>`;
  }

  /** @returns the ID of the token that the stand-in has accepted */
  async function login({ name }: (typeof CLOUDS)[number]): Promise<string> {
    const env = {
      PATH: process.env['PATH'],
      HOME: test.directory,
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_ENDPOINT_URL: url,
      AWS_CA_BUNDLE: path('server.pem'),
      AWS_DEFAULT_REGION: 'eu-central-1',
      AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/orders',
      AWS_WEB_IDENTITY_TOKEN_FILE: join(pod.directory, 'tokens/aws'),
      AZURE_AUTHORITY_HOST: url,
      AZURE_CLIENT_ID: 'client',
      AZURE_TENANT_ID: 'tenant',
      AZURE_FEDERATED_TOKEN_FILE: join(pod.directory, 'tokens/azure'),
    };
    const script = join(import.meta.dirname, 'cloud-sdks/login.py');
    return (await promisify(execFile)('python3', [script, name], { env })).stdout.trim();
  }

  beforeAll(async () => {
    const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=cloud -keyout server.key';
    const more = '-out server.pem -addext subjectAltName=IP:127.0.0.1';
    await promisify(execFile)('openssl', `${request} ${more}`.split(' '), { cwd: test.directory });
    const [key, cert] = [await readFile(path('server.key')), await readFile(path('server.pem'))];
    server = createServer({ key, cert }, (incoming, response) => {
      void text(incoming)
        .then((body) => answer(incoming.url ?? '', new URLSearchParams(body)))
        .then(
          (body) => response.end(body),
          (error: unknown) => response.writeHead(400).end(String(error)),
        );
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;

    const original = Buffer.from(await test.current.initdata('orders')).toString();
    const kind = /"kind": ?"Workload"/;
    const initdata = original.replace(kind, `"tokenFiles": ${JSON.stringify(CLOUDS)}, $&`);
    const hostData = createHash('sha256').update(initdata).digest('hex');
    const { workloads } = JSON.parse(await readFile(test.current.manifestFile, 'utf8')) as {
      workloads: { orders: { referenceValues: readonly Json[] } };
    };
    const referenceValues = workloads.orders.referenceValues
      .filter(({ tee }) => tee === 'snp')
      .map((values) => ({ ...values, hostData }));
    const orders = { referenceValues, certificateLifetimeSeconds: 60 };
    await setManifest(test, { orders }, { tokenIssuer: ISSUER });
    await witan(test, 'jwks', '--out', path('public'));
    pod = await startPodWith(test, 'orders', Buffer.from(initdata), []);
  });
  afterAll(async () => {
    server.close();
    await pod.stop();
  });

  it('log in with the first tokens, and with the refreshed ones', async () => {
    const ids = [await login(AWS), await login(AZURE)];
    const file = join(pod.directory, 'tokens/azure');
    const first = await readFile(file, 'utf8');
    expect((await stat(file)).mode & 0o777).toBe(0o400);
    await eventually(async () => expect(await readFile(file, 'utf8')).not.toBe(first));
    expect(new Set([...ids, await login(AWS), await login(AZURE)]).size).toBe(4);
  }, 120_000);

  it('have no token once the workload is removed', async () => {
    await setManifest(test, { orders: null });
    await eventually(() =>
      expect(stat(join(pod.directory, 'tokens/aws'))).rejects.toThrow('ENOENT'),
    );
    await expect(login(AWS)).rejects.toThrow('tokens/aws');
  }, 120_000);
});
