/** A real API server, and a stand-in for the controllers that report the status of workloads. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { ApiServer } from '../../packages/kubernetes/test/support/api-server.ts';
import type { KubeObject } from './objects.ts';

/** How a Job ends, if it does. */
export type JobResult = 'Complete' | 'Failed' | undefined;

interface Resource {
  readonly name: string;
  readonly kind: string;
  readonly namespaced: boolean;
  readonly verbs: readonly string[];
}

interface Kubeconfig {
  readonly clusters: readonly [{ readonly cluster: { readonly server: string } }];
  readonly users: readonly [{ readonly user: { readonly token: string } }];
}

export class Kubernetes {
  readonly #server = new ApiServer();
  readonly kubeconfig: string = join(this.#server.directory, 'kubeconfig');
  /** Runs each new Job. */
  onJob: (job: KubeObject) => Promise<JobResult> = () => Promise.resolve('Complete');
  /** Closes idle connections before the server does. */
  readonly #agent = new Agent({ keepAlive: true, timeout: 30_000, rejectUnauthorized: false });
  readonly #resources: (Resource & { readonly group: string })[] = [];
  #failure: unknown;

  /** @param flags further ones of kube-apiserver */
  async start(flags: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.#server.start({
      // These wait for controllers: for service accounts, and to remove finalizers.
      'disable-admission-plugins': 'ServiceAccount,StorageObjectInUseProtection',
      'allow-privileged': 'true',
      'service-cluster-ip-range': '10.96.0.0/16',
      // Keeps the watches open for a day.
      'min-request-timeout': '86400',
      ...flags,
    });
    const { groups } = await this.#get<{
      groups: readonly { preferredVersion: { groupVersion: string } }[];
    }>('/apis');
    const named = groups.map(({ preferredVersion }) => `/apis/${preferredVersion.groupVersion}`);
    for (const group of ['/api/v1', ...named]) {
      const { resources } = await this.#get<{ resources: readonly Resource[] }>(group);
      const stored = resources.filter(({ verbs }) => verbs.includes('watch'));
      this.#resources.push(...stored.map((one) => ({ ...one, group })));
    }
    await this.create({
      kind: 'RuntimeClass',
      metadata: { name: 'kata-qemu-snp' },
      handler: 'kata',
    });
    for (const kind of ['Deployment', 'StatefulSet', 'DaemonSet', 'Job']) {
      this.#control(kind).catch((error: unknown) => {
        this.#failure = error;
      });
    }
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    await this.#server.stop();
  }

  async create(object: KubeObject & Readonly<Record<string, unknown>>): Promise<void> {
    const response = await this.#send(
      'POST',
      this.#path(object.kind, object.metadata.namespace),
      object,
    );
    assert.equal(response.statusCode, 201, await text(response));
  }

  /** All objects of built-in kinds in a namespace, and the cluster-wide ones of its releases. */
  async objects(namespace: string): Promise<readonly KubeObject[]> {
    assert.ifError(this.#failure);
    const all: KubeObject[] = [];
    for (const { kind, namespaced } of this.#resources) {
      const path = namespaced
        ? this.#path(kind, namespace)
        : `${this.#path(kind)}?labelSelector=app.kubernetes.io/managed-by=Helm`;
      const { items } = await this.#get<{ items: readonly KubeObject[] }>(path);
      all.push(...items.map((item) => ({ ...item, kind })));
    }
    return all.filter(({ kind, metadata }) => {
      const home = metadata.namespace ?? metadata.annotations?.['meta.helm.sh/release-namespace'];
      return home === namespace && kind !== 'Event' && metadata.ownerReferences === undefined;
    });
  }

  async #control(kind: string): Promise<void> {
    const input = await this.#send('GET', `${this.#path(kind)}?watch=true`);
    for await (const line of createInterface({ input })) {
      const { type, object } = JSON.parse(line) as { type: string; object: KubeObject };
      assert.notEqual(type, 'ERROR', line);
      const isSeen = object.status?.observedGeneration === object.metadata.generation;
      if (kind === 'Job' && type === 'ADDED') await this.#finish(object);
      if (kind !== 'Job' && type !== 'DELETED' && !isSeen) await this.#makeReady(object);
    }
  }

  async #finish(job: KubeObject): Promise<void> {
    const result = await this.onJob(job);
    if (result === undefined) return;
    const now = new Date().toISOString();
    const types = [result === 'Failed' ? 'FailureTarget' : 'SuccessCriteriaMet', result];
    await this.#setStatus(job, {
      startTime: now,
      ...(result === 'Failed' ? { failed: 1 } : { succeeded: 1, completionTime: now }),
      conditions: types.map((type) => ({ type, status: 'True' })),
    });
  }

  async #makeReady(object: KubeObject): Promise<void> {
    const { name, namespace = '', uid, generation } = object.metadata;
    const { replicas = 0, selector, template } = object.spec ?? {};
    const counts = { replicas, readyReplicas: replicas, availableReplicas: replicas };
    if (object.kind === 'Deployment' && selector && template) {
      // Helm 3 waits for the ReplicaSet.
      const owner = { apiVersion: 'apps/v1', kind: object.kind, name, uid, controller: true };
      const labels = template.metadata?.labels ?? {};
      const metadata = {
        name: `${uid}-${generation}`,
        namespace,
        labels,
        ownerReferences: [owner],
      };
      const set = { kind: 'ReplicaSet', metadata, spec: { replicas, selector, template } };
      await text(await this.#send('POST', this.#path(set.kind, namespace), set));
      await this.#setStatus(set, { ...counts, observedGeneration: 1 });
    }
    await this.#setStatus(object, {
      ...counts,
      observedGeneration: generation,
      updatedReplicas: replicas,
      currentReplicas: replicas,
      conditions: [
        { type: 'Available', status: 'True' },
        { type: 'Progressing', status: 'True', reason: 'NewReplicaSetAvailable' },
      ],
    });
  }

  async #setStatus({ kind, metadata }: KubeObject, status: object): Promise<void> {
    const path = `${this.#path(kind, metadata.namespace)}/${metadata.name}/status`;
    const response = await this.#send('PATCH', path, { status });
    // Helm may have deleted the object by now.
    assert.ok([200, 404].includes(response.statusCode ?? 0), await text(response));
  }

  #path(kind: string, namespace?: string): string {
    const { group, name } = this.#resources.find((one) => one.kind === kind) ?? assert.fail(kind);
    return `${group}${namespace === undefined ? '' : `/namespaces/${namespace}`}/${name}`;
  }

  async #get<Value>(path: string): Promise<Value> {
    const response = await this.#send('GET', path);
    const body = await text(response);
    assert.equal(response.statusCode, 200, body);
    return JSON.parse(body) as Value;
  }

  /** Starting kubectl for each request would take longer than the commands under test. */
  async #send(method: string, path: string, body?: object): Promise<IncomingMessage> {
    const { clusters, users } = JSON.parse(readFileSync(this.kubeconfig, 'utf8')) as Kubeconfig;
    const headers = {
      authorization: `Bearer ${users[0].user.token}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
    };
    const sent = request(clusters[0].cluster.server + path, {
      method,
      headers,
      agent: this.#agent,
    });
    // After the headers, the response reports errors too.
    sent.on('error', () => undefined).end(JSON.stringify(body));
    return ((await once(sent, 'response')) as [IncomingMessage])[0];
  }
}
