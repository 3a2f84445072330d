/** Applications in a test cluster's manifest, and their pods as a `kubectl` lists them. */
import { chmod, mkdir } from 'node:fs/promises';
import { COORDINATOR } from '@witan/client/testing';
import { admissionPolicy, readSources, transformDeployment } from '@witan/kubernetes';
import { objectsIn, podOf } from '../../src/kubernetes/objects.ts';
import type { ClusterDesk } from './cluster-desk.ts';
import { deployment, IMAGE, INITIALIZER } from './generate-fixture.ts';

/** One version of a workload whose application has the name of its namespace. */
export interface Version {
  readonly name: string;
  readonly namespace: string;
  readonly hostData: string;
  /** A pod of it, as its ReplicaSet creates it. */
  pod(suffix: string, more?: object): object;
  /** The same after a plain `helm upgrade`. */
  plainPod(suffix: string): object;
}

const READY = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };

export function version(title: string, argument: string, coordinator: object = {}): Version {
  const [namespace = '', name = ''] = title.split('/');
  const containers = [{ name: 'app', image: IMAGE, args: [argument] }];
  const sources = readSources([{ name: 'in.yaml', text: deployment(name, { containers }) }]);
  const { files, workloads } = transformDeployment(sources, {
    namespace,
    initializerImage: INITIALIZER,
    coordinator: { endpoints: ['witan.witan:7070'], referenceValues: [], ...coordinator },
  });
  const [template] = objectsIn(files, namespace).map(podOf);
  const podWith = (suffix: string, metadata: object | undefined, rest: object): object => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      ...metadata,
      name: `${name}-5d9c7-${suffix}`,
      namespace,
      ownerReferences: [{ kind: 'ReplicaSet', name: `${name}-5d9c7` }],
    },
    ...rest,
  });
  return {
    name,
    namespace,
    hostData: workloads[0]?.hostData ?? '',
    pod: (suffix, more) =>
      podWith(suffix, template?.metadata, { spec: template?.spec, status: READY, ...more }),
    plainPod: (suffix) => podWith(suffix, {}, { spec: { containers }, status: READY }),
  };
}

/** Sets the next generation, which accepts these versions. */
export async function accept(test: ClusterDesk, ...versions: readonly Version[]): Promise<void> {
  const workloads = [...Map.groupBy(versions, ({ name }) => name)].map(([name, same]) => {
    const application = same[0]?.namespace;
    const referenceValues = same.map(({ hostData }) => ({
      ...test.hardware.referenceValues(COORDINATOR),
      hostData,
    }));
    return [name, { application, referenceValues, dnsNames: [`${name}.${application}.svc`] }];
  });
  const manifest = test.fixture.manifest({ workloads: Object.fromEntries(workloads) as object });
  await test.desk.write('manifest.json', Buffer.from(manifest.bytes).toString());
  await test.fixture.set(test.fixture.client(), manifest);
}

/**
 * Installs a `kubectl` that answers `get RESOURCE SCOPE`, and forbids what it has no answer for.
 *
 * @param log of every container
 * @returns the environment with it
 */
export async function kubectlWith(
  { desk }: ClusterDesk,
  answers: Readonly<Record<string, readonly object[]>>,
  log = '',
): Promise<Record<string, string>> {
  await mkdir(desk.path('bin'), { recursive: true });
  const cases = Object.entries(answers).map(([pattern, items]) => {
    return `"get ${pattern}"*) echo '${JSON.stringify({ items }).replaceAll("'", '')}';;`;
  });
  cases.push(`logs*) echo '${log.replaceAll("'", '')}';;`);
  const forbid = '*) echo "Error from server (Forbidden)" >&2; exit 1;;';
  const script = `#!/bin/bash\ncase "$*" in\n${[...cases, forbid].join('\n')}\nesac\n`;
  await chmod(await desk.write('bin/kubectl', script), 0o755);
  return { PATH: desk.path('bin') };
}

/** The answers of a cluster that has the admission policy and these pods. */
export function clusterWith(...pods: readonly object[]): Record<string, readonly object[]> {
  const validatingadmissionpolicies = admissionPolicy(34).map(({ object }) => object);
  return { pods, deployments: [], validatingadmissionpolicies };
}
