/**
 * The API server that Helm sees while it renders. It runs on the loopback interface, is read-only,
 * and forwards nothing, so no value reaches the cluster and no answer comes from it.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import type { KubeObject } from '../../../kubernetes/objects.ts';
import { splitVersion, type Resource } from './discovery.ts';

/** A call of `lookup`. An empty namespace or name matches all. */
export interface Lookup extends Resource {
  readonly namespace: string;
  readonly name: string;
}

/** What the API serves. */
export interface LocalCluster {
  /** Such as `v1.34.3`. */
  readonly version: string;
  readonly resources: readonly Resource[];
  /** The deployed revision, of which Helm needs only the number. */
  readonly release: { name: string; namespace: string; version: number } | undefined;
  readonly find: (lookup: Lookup) => readonly KubeObject[];
}

interface Answer {
  readonly body: object | undefined;
  readonly type?: string;
}

/**
 * Helm also gets each rendered object, to check who owns it. It finds those paths by aggregated
 * discovery, whereas `lookup` asks for one API version, and there finds names with this prefix.
 */
const LOOKUP = 'lookup.';
const AGGREGATED = /application\/json;g=apidiscovery\.k8s\.io;v=(\w+);as=APIGroupDiscoveryList/;
const ROUTE =
  /^\/(?:api\/(v1)|apis\/([^/]+\/[^/]+))(?:(?:\/namespaces\/([^/]+))?\/([^/]+)(?:\/([^/]+))?)?$/;
const NOT_FOUND = { apiVersion: 'v1', kind: 'Status', status: 'Failure', reason: 'NotFound' };
const VERBS = ['get', 'list'];

/**
 * Serves the cluster while `body` runs. Other users of the machine must not learn the URL: its path
 * is the access token, because Kubernetes clients send no credentials over plain HTTP.
 */
export async function withLocalApi<Result>(
  cluster: LocalCluster,
  body: (url: string) => Promise<Result>,
): Promise<Result> {
  const token = `/${randomBytes(16).toString('hex')}`;
  const server = createServer((request, response) => {
    const { url = '', method } = request;
    const given = Buffer.from(url.padEnd(token.length)).subarray(0, token.length);
    if (!timingSafeEqual(given, Buffer.from(token))) return void response.writeHead(401).end();
    if (method !== 'GET') return void response.writeHead(405).end();
    const answer = route(cluster, url.slice(token.length).split('?', 1)[0] ?? '', request);
    const code = answer.body === undefined ? 404 : 200;
    response.writeHead(code, { 'content-type': answer.type ?? 'application/json' });
    return void response.end(JSON.stringify(answer.body ?? { ...NOT_FOUND, code }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  try {
    return await body(`http://127.0.0.1:${(server.address() as AddressInfo).port}${token}`);
  } finally {
    server.close().closeAllConnections();
  }
}

function route(cluster: LocalCluster, path: string, { headers }: IncomingMessage): Answer {
  if (path === '/version') {
    const [major, minor] = cluster.version.match(/\d+/g) ?? [];
    return { body: { major, minor, gitVersion: cluster.version } };
  }
  if (path === '/api' || path === '/apis') {
    const [type = 'application/json', version] = AGGREGATED.exec(headers.accept ?? '') ?? [];
    const own = cluster.resources.filter((one) => (one.apiVersion === 'v1') === (path === '/api'));
    return { type, body: version === undefined ? undefined : groupList(own, version) };
  }
  const [, core, apiVersion = core, namespace = '', plural, name = ''] = ROUTE.exec(path) ?? [];
  const resources = cluster.resources.filter((one) => one.apiVersion === apiVersion);
  if (resources.length === 0) return { body: undefined };
  if (plural === undefined) return { body: resourceList(resources) };
  if (plural === 'secrets' && name === '') return { body: releaseList(cluster) };
  const resource = resources.find((one) => LOOKUP + one.plural === plural);
  if (resource === undefined) return { body: undefined };
  const items = cluster.find({ ...resource, namespace, name });
  const list = { apiVersion, kind: `${resource.kind}List`, metadata: {}, items };
  return { body: name === '' ? list : items[0] };
}

function groupList(resources: readonly Resource[], format: string): object {
  const groups = Map.groupBy(resources, ({ apiVersion }) => splitVersion(apiVersion)[0]);
  const items = [...groups].map(([group, inGroup]) => {
    const byVersion = Map.groupBy(inGroup, ({ apiVersion }) => splitVersion(apiVersion)[1]);
    const versions = [...byVersion].map(([version, own]) => ({
      version,
      resources: own.map(({ kind, plural, isNamespaced }) => ({
        resource: plural,
        responseKind: { group, version, kind },
        scope: isNamespaced ? 'Namespaced' : 'Cluster',
        verbs: VERBS,
      })),
    }));
    return { metadata: { name: group }, versions };
  });
  return { apiVersion: `apidiscovery.k8s.io/${format}`, kind: 'APIGroupDiscoveryList', items };
}

function resourceList(own: readonly Resource[]): object {
  const resources = own.map(({ kind, plural, isNamespaced }) => ({
    name: LOOKUP + plural,
    kind,
    namespaced: isNamespaced,
    verbs: VERBS,
  }));
  return { apiVersion: 'v1', kind: 'APIResourceList', groupVersion: own[0]?.apiVersion, resources };
}

/** In the format of Helm's storage driver for Secrets. */
function releaseList({ release }: LocalCluster): object {
  const list = { apiVersion: 'v1', kind: 'SecretList', items: [] };
  if (release === undefined) return list;
  const stored = { ...release, info: { status: 'deployed' }, chart: { metadata: {} } };
  const data = { release: btoa(gzipSync(JSON.stringify(stored)).toString('base64')) };
  return { ...list, items: [{ metadata: { name: release.name }, data }] };
}

/** Whether a lookup finds the object. */
export function matches(lookup: Lookup, { apiVersion, kind, metadata }: KubeObject): boolean {
  return (
    kind === lookup.kind &&
    splitVersion(apiVersion)[0] === splitVersion(lookup.apiVersion)[0] &&
    ['', metadata.namespace].includes(lookup.namespace) &&
    ['', metadata.name].includes(lookup.name)
  );
}
