/** Repeats a failed pull from an ordinary pod, because a guest reports most causes alike. */
import { hasFinished } from '../../../kubernetes/objects.ts';
import type { Node, Probes } from '../probes.ts';
import { Failure } from '../report.ts';

/** Prints the host and the HTTP status or error code for each URL of a manifest. */
const SCRIPT = `const https = require('node:https');
const { urls, ca, proxyEnv } = JSON.parse(process.argv[1]);
const agent = new https.Agent({ proxyEnv, ca: [...require('node:tls').rootCertificates, ...ca] });
const get = (url, headers) => new Promise((resolve, reject) => {
  const signal = AbortSignal.timeout(15000);
  https.get(url, { agent, headers, signal }, resolve).on('error', reject);
});
const accept = 'application/vnd.oci.image.manifest.v1+json';
async function status(url) {
  const first = await get(url, { accept });
  const pairs = (first.headers['www-authenticate'] ?? '').matchAll(/([a-z]+)="([^"]*)"/g);
  const { realm = '', ...query } = Object.fromEntries([...pairs].map((pair) => pair.slice(1)));
  if (first.statusCode !== 401 || !realm.startsWith('https:')) return first.statusCode;
  const login = await get(realm + '?' + new URLSearchParams(query), {});
  if (login.statusCode !== 200) return 401;
  const body = await require('node:stream/consumers').json(login);
  const authorization = 'Bearer ' + (body.token ?? body.access_token);
  return (await get(url, { accept, authorization })).statusCode;
}
const line = async (url) =>
  new URL(url).host + ' ' + await status(url).catch((error) => error.code);
Promise.all(urls.map(line)).then((lines) => {
  console.log(lines.join(', '));
  process.exit();
});`;

/** The first match applies. */
const FIXES: readonly (readonly [RegExp, string])[] = [
  [/ (?:ENOTFOUND|EAI_)/, 'use a registry or proxy whose name the cluster’s DNS resolves'],
  [/ (?:EPROTO|ERR_SSL_)/, 'serve the registry over HTTPS, which guests require'],
  [
    /ALTNAME|CERT_HAS_EXPIRED|NOT_YET_VALID/,
    'give the registry a current certificate for its name',
  ],
  [/CERT|UNABLE_TO_/, 'pass the registry’s CA with --registry-ca'],
  [/ 40[13]/, 'allow anonymous pulls of Witan’s images: guests do not get imagePullSecrets'],
  [/ 404/, 'push this build’s images without changing their digests'],
  [/ (?:429|5\d\d)/, 'repair the registry, or pass a --registry-mirror'],
  [/./, 'let pods connect to the registry’s port, or correct --proxy'],
];

/** @returns no fix if the registry is not known to be the cause */
export async function diagnoseRegistry(
  probes: Probes,
  node: Node,
  image: string,
): Promise<{ readonly text: string; readonly fix?: string | undefined }> {
  const { registryCa: ca = [], registryMirror = [], proxy, proxyExcept } = probes.plan.network;
  const mirrored = registryMirror.flatMap((mirror) => {
    const [prefix = '', location] = mirror.split('=https://');
    return image.startsWith(`${prefix}/`) ? `${location}${image.slice(prefix.length)}` : [];
  });
  const urls = [...mirrored, image.replace(/^docker\.io\//, 'registry-1.docker.io/')].map(
    (one) => `https://${one.replace('/', '/v2/').replace('@', '/manifests/')}`,
  );
  const input = JSON.stringify({
    urls,
    ca,
    proxyEnv: { HTTPS_PROXY: proxy, NO_PROXY: proxyExcept },
  });
  const command = ['/usr/local/bin/node', '-e', SCRIPT, input];
  // The node may list an image of a guest without having its layers.
  const containers = [{ name: 'probe', image, imagePullPolicy: 'Always', command }];
  const spec = { restartPolicy: 'Never', automountServiceAccountToken: false, containers };
  const pod = probes.pod('registry', node, { annotations: {}, spec });
  try {
    await probes.start([pod]);
    await probes.wait('a test of the registry', [pod], (_, { live }) => hasFinished(live));
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { text: `an ordinary pod does not start either (${error.finding.text})` };
  }
  const found = (await probes.log(pod)).trim();
  const fix = / [23]\d\d/.test(found)
    ? undefined
    : FIXES.find(([pattern]) => pattern.test(found))?.[1];
  return { text: `an ordinary pod that requests the image gets: ${found}`, fix };
}
