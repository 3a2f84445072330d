/** Traefik: an ingress controller that reads the Kubernetes API, and calls pods by address. */
import assert from 'node:assert/strict';
import { API_CLIENT, eventually, PATIENT, type Application, type Shop } from '../application.ts';
import { fetchText, type HttpRequest } from '../client.ts';

/** A request from outside the mesh to the ingress controller. */
export async function visit(
  shop: Shop,
  host: string,
  path: string,
  request: HttpRequest = {},
): Promise<string> {
  const service = ['service/shop-traefik', '-o=jsonpath={.spec.clusterIP}'];
  const url = `http://${await shop.cluster.kubectl('get', ...service)}${path}`;
  return await fetchText(url, { ...request, headers: { ...request.headers, host } });
}

export const traefik: Application = {
  images: [{ name: 'docker.io/library/traefik', layer: 'traefik', entrypoint: ['traefik'] }],
  values: () => ({
    // The test's cluster has no load balancer.
    service: { spec: { type: 'NodePort' } },
    global: { checkNewVersion: false },
    livenessProbe: PATIENT,
    readinessProbe: { ...PATIENT, periodSeconds: 5 },
    ingressRoute: {
      healthcheck: { enabled: true, entryPoints: ['web'], matchRule: 'Host(`ping.example.com`)' },
    },
  }),
  exceptions: { 'shop-traefik': { ...API_CLIENT, 'witan.dev/ingress': '8000/open, 8443/open' } },
  metric: { query: 'traefik_config_reloads_total > 0', pods: 1 },
  claim: 'a route from the Kubernetes API served a caller outside the mesh',
  check: async (shop) => {
    assert.equal(await eventually(() => visit(shop, 'ping.example.com', '/ping')), 'OK');
    await assert.rejects(visit(shop, 'other.example.com', '/ping'), /status 404/);
  },
};
