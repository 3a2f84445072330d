/** Prometheus: finds pods in the Kubernetes API, and reads a password mounted with `subPath`. */
import assert from 'node:assert/strict';
import { API_CLIENT, eventually, PATIENT, type Application } from '../application.ts';
import { reloader } from '../images/index.ts';

const OFF = { enabled: false };
const PASSWORD_FILE = '/etc/miniflux-password';

/** Miniflux's chart has no pod annotations, and its metrics need a password. */
const MINIFLUX = {
  job: {
    enabled: true,
    kubernetes_sd_configs: [{ role: 'endpointslice' }],
    basic_auth: { username: 'prometheus', password_file: PASSWORD_FILE },
    relabel_configs: [
      { source_labels: ['__meta_kubernetes_service_name'], regex: 'shop-miniflux', action: 'keep' },
      { source_labels: ['__meta_kubernetes_pod_name'], target_label: 'pod' },
    ],
  },
  mount: {
    name: 'miniflux',
    secretName: 'shop-miniflux-secrets',
    mountPath: PASSWORD_FILE,
    subPath: 'METRICS_PASSWORD',
    readOnly: true,
  },
};

export const prometheus: Application = {
  images: [
    { name: 'quay.io/prometheus/prometheus', layer: 'prometheus', entrypoint: ['prometheus'] },
    reloader('quay.io/prometheus-operator/prometheus-config-reloader'),
  ],
  values: ({ applications, hasClaims }) => ({
    alertmanager: OFF,
    'kube-state-metrics': OFF,
    'prometheus-node-exporter': OFF,
    'prometheus-pushgateway': OFF,
    scrapeConfigs: {
      'kubernetes-api-servers': OFF,
      'kubernetes-nodes': OFF,
      'kubernetes-nodes-cadvisor': OFF,
      ...(applications.has('miniflux') && { miniflux: MINIFLUX.job }),
    },
    server: {
      persistentVolume: { enabled: hasClaims },
      global: { scrape_interval: '15s' },
      extraSecretMounts: applications.has('miniflux') ? [MINIFLUX.mount] : [],
      readinessProbeInitialDelay: 5,
      livenessProbeFailureThreshold: PATIENT.failureThreshold,
    },
  }),
  exceptions: { 'shop-prometheus-server': API_CLIENT },
  claim: 'every pod of the other charts was scraped at its address',
  check: async ({ client, applications }) => {
    // After a restart, Prometheus returns the series of replaced pods for five more minutes.
    const target = 'and on (pod, instance)';
    const fresh = `${target} up == 1 ${target} timestamp(up) > ${Date.now() / 1000}`;
    const own = { query: 'up{job="prometheus"}', pods: 1 };
    for (const { metric: { query, pods } = own } of applications.values()) {
      const parameters = new URLSearchParams({ query: `(${query}) ${fresh}` });
      const url = `http://shop-prometheus-server/api/v1/query?${parameters.toString()}`;
      await eventually(async () => {
        const { data } = await client.json<{ data: { result: readonly unknown[] } }>(url);
        assert.equal(data.result.length, pods, `${data.result.length} results of ${query}`);
      });
    }
  },
};
