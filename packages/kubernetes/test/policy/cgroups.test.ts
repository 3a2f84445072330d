/** The cgroups that a host may put containers in. The mesh's firewall relies on their depth. */
import { describe, expect, it } from 'vitest';
import { ATTACKED } from '../../testing/attacks/attacks.ts';
import { openInBoth } from '../../testing/both-engines.ts';
import { idOf } from '../../testing/host/ids.ts';
import { lifeOf } from '../../testing/host.ts';
import { plainPolicy } from '../../testing/plain-policy.ts';

const [image = ''] = Object.keys(ATTACKED.images);
const POD = { ...ATTACKED, spec: { containers: [{ name: 'app', image }] } };
const PLAIN = await plainPolicy(POD);
const POLICIES = { plain: PLAIN, meshed: { ...PLAIN, mesh: true } } as const;
const UID = 'd52808f4-575a-4036-b767-db84e7dcffee';
const SLICE = `pod${UID.replaceAll('-', '_')}.slice`;

/** The first container that is refused. In a path, `ID` and `SANDBOX` stand for IDs. */
function refused(kind: keyof typeof POLICIES, sandbox: string, app = sandbox): string | undefined {
  const engine = openInBoth(POLICIES[kind]);
  const life = lifeOf(POD).filter((one) => /^(Create|Start)/.test(one.kind));
  return life.find(({ kind: message, request, about }) => {
    if (message !== 'CreateContainerRequest') return !engine.allows(message, request);
    const CgroupsPath = (about === 'app' ? app : sandbox)
      .replaceAll('ID', idOf(POD, about))
      .replaceAll('SANDBOX', idOf(POD, 'SANDBOX'));
    const OCI = request['OCI'] as { readonly Linux: object };
    const Linux = { ...OCI.Linux, CgroupsPath };
    return !engine.allows(message, { ...request, OCI: { ...OCI, Linux } });
  })?.about;
}

describe('the cgroups of a pod', () => {
  it.each([
    `/kubepods/pod${UID}/ID`,
    `/kubepods/burstable/pod${UID}/ID`,
    `/kubepods/besteffort/pod${UID}/crio-ID`,
    `/system.slice/-node.1/kubepods/burstable/pod${UID}/ID`,
    `kubepods-${SLICE}:cri-containerd:ID`,
    `kubepods-burstable-${SLICE}:cri-containerd:ID`,
    `kubelet-kubepods-besteffort-${SLICE}:crio:ID`,
  ])('may be %s', (path) => {
    expect(refused('meshed', path)).toBeUndefined();
  });

  it.each(['/k8s.io/ID', '/kubepods/ID', 'kubepods.slice:cri-containerd:ID'])(
    "may be %s, at the agent's depth, only outside the mesh",
    (path) => {
      expect([refused('plain', path), refused('meshed', path)]).toEqual([undefined, 'SANDBOX']);
    },
  );

  it.each([
    '',
    '::',
    '/ID',
    '/kubepods/pod1/other',
    '/kubepods//ID',
    '/kubepods/./ID',
    '/kubepods/pod1/../ID',
    '/kubepods/pod1:/ID',
    '/kubepods/pod1\0/ID',
    '/kubepods/pod1/ID/',
    '/kubepods/pod1/ID\n',
    '/system.slice/kata-agent.service/ID',
    '-.slice:kubepods:ID',
    ':kubepods:ID',
    'kubepods--pod1.slice:cri-containerd:ID',
    'kubepods-pod1.slice:cri-containerd:ID.slice',
    'kubepods-pod1.slice:..:ID',
    'kubepods-pod1.slice.slice:cri-containerd:ID',
  ])('may not be %j', (path) => {
    expect([refused('plain', path), refused('meshed', path)]).toEqual(['SANDBOX', 'SANDBOX']);
  });

  it.each([
    ['/kubepods/burstable/pod1/ID', '/kubepods/pod1/ID'],
    ['/kubepods/pod1/ID', '/kubepods/burstable/pod1/ID'],
    ['/kubepods/pod1/ID', '/kubepods/pod2/ID'],
    ['/kubepods/pod1/ID', '/kubepods/pod1/SANDBOX'],
    ['/kubepods/pod1/ID', '/kubepods/pod1/SANDBOX/ID'],
    ['/kubepods/burstable/pod1/ID', 'kubepods-pod1.slice:cri-containerd:ID'],
    ['kubepods-burstable-pod1.slice:cri-containerd:ID', 'kubepods-pod1.slice:cri-containerd:ID'],
    ['kubepods-pod1.slice:cri-containerd:ID', 'kubepods-pod1.slice:cri-containerd:SANDBOX'],
  ])('may not be %s for the sandbox and %s for a container', (sandbox, app) => {
    const kinds = ['plain', 'meshed'] as const;
    expect(kinds.map((kind) => refused(kind, sandbox, app))).toEqual(['app', 'app']);
  });
});
