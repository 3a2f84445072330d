/** The rules for peer pods, on a Coordinator's recorded requests as the forwarder changes them. */
import { describe, expect, it } from 'vitest';
import { openInBoth } from '../../testing/both-engines.ts';
import { readRecording } from '../support/recordings.ts';

type Annotations = Record<string, string>;
type Change = (request: Creation) => unknown;
type Creation = {
  readonly OCI: {
    Annotations: Annotations;
    readonly Linux: { readonly Namespaces: { Type: string; Path: string }[] };
  };
  readonly storages: readonly { readonly driver: string; driver_options: string[] }[];
};

const CREATE = 'CreateContainerRequest';
const HYPERVISOR = 'io.katacontainers.config.hypervisor.';
const { policy, life } = await readRecording('go/coordinator.jsonl');

const joining =
  (Type: string, Path: string): Change =>
  ({ OCI }) =>
    OCI.Linux.Namespaces.push({ Type, Path });
const forwarded = joining('network', '/run/netns/podns');
const annotated =
  (key: string, value: string): Change =>
  ({ OCI }) =>
    (OCI.Annotations[key] = value);
const pulledWith =
  (more: Annotations): Change =>
  ({ OCI, storages }) => {
    const options = JSON.stringify({ metadata: { ...OCI.Annotations, ...more } });
    for (const one of storages.filter(({ driver }) => driver === 'image_guest_pull'))
      one.driver_options = [`image_guest_pull=${options}`];
  };

/** The agent also reads the type of container from this key of CRI-O. */
const CRI_O_TYPE = 'io.kubernetes.cri-o.ContainerType';
const asCriO: Change = (request) => {
  const before = request.OCI.Annotations;
  request.OCI.Annotations = {
    ...Object.fromEntries(Object.entries(before).filter(([key]) => !key.includes('.cri.'))),
    [CRI_O_TYPE]: 'container',
    'io.kubernetes.container.name': before['io.kubernetes.cri.container-name'] ?? '',
  };
  pulledWith({})(request);
};

/** Why the Coordinator's container is refused, after its sandbox has started. */
function refusals(isPeerPod: boolean, ...changes: readonly Change[]): readonly string[] {
  const engine = openInBoth({ ...policy, ...(isPeerPod && { peerPod: true }) });
  const requests = structuredClone(life);
  const [sandbox, container] = requests.filter(({ kind }) => kind === CREATE);
  if (sandbox === undefined || container === undefined) throw new Error('no two containers');
  if (isPeerPod) forwarded(sandbox.request as Creation);
  for (const { kind, request } of requests.slice(0, requests.indexOf(container)))
    engine.allows(kind, request);
  for (const change of changes) change(container.request as Creation);
  return engine.refusedBy(CREATE, container.request);
}

describe('a peer pod', { timeout: 120_000 }, () => {
  it.each<[string, readonly Change[]]>([
    ["the forwarder's namespace", []],
    ["the webhook's annotations", [annotated(`${HYPERVISOR}default_memory`, '4096')]],
  ])('accepts %s, and a pod on bare metal does not', (_what, changes) => {
    expect(refusals(true, forwarded, ...changes)).toEqual([]);
    expect(refusals(false)).toEqual([]);
    expect(refusals(false, changes[0] ?? forwarded)).not.toEqual([]);
  });

  it.each<[string, readonly Change[]]>([
    ["the VM's own network", []],
    ['another network', [joining('network', '/proc/1/ns/net')]],
    ['a second network', [joining('network', ''), forwarded]],
    ["the agent's processes", [joining('pid', '/proc/1/ns/pid'), forwarded]],
  ])('refuses a container in %s', (_what, changes) => {
    expect(refusals(true, ...changes)).toEqual(['namespaces']);
  });

  it.each([
    'cdi.k8s.io/peer-pods',
    'io.confidentialcontainers.org.cloud_volumes',
    'io.kubernetes.container.terminationMessagePath',
    `${HYPERVISOR}default_vcpus`,
    'example.com/unknown',
  ])('refuses a foreign value of %s', (key) => {
    expect(refusals(true, forwarded, annotated(key, 'x'))).toEqual(['annotations']);
    expect(refusals(true, forwarded, asCriO, annotated(key, 'x'))).toContain('annotations');
  });

  it("refuses a container that CRI-O's annotation turns into the sandbox", () => {
    expect(refusals(true, forwarded, annotated(CRI_O_TYPE, 'sandbox'))).toEqual(['annotations']);
    expect(refusals(true, forwarded, pulledWith({ [CRI_O_TYPE]: 'sandbox' }))).toEqual([
      'kind of container',
    ]);
  });

  it('does not let the host select the rules of another container runtime (I13)', () => {
    expect(refusals(true, forwarded, asCriO)).toContain('declaration');
  });

  it('refuses a number in another annotation than those of the webhook', () => {
    const other = annotated(`${HYPERVISOR}default_gpus`, '1');
    expect(refusals(true, forwarded, other)).toEqual(['annotations']);
  });

  it.each([
    ['UpdateInterfaceRequest', life.find(({ kind }) => kind === 'UpdateInterfaceRequest')?.request],
    ['UpdateRoutesRequest', { routes: { Routes: [] } }],
    ['AddARPNeighborsRequest', { neighbors: { ARPNeighbors: [] } }],
  ])('refuses %s', (kind, request = {}) => {
    expect(openInBoth(policy).allows(kind, request)).toBe(true);
    expect(openInBoth({ ...policy, peerPod: true }).allows(kind, request)).toBe(false);
  });
});
