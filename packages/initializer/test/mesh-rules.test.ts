import { utf8 } from '@witan/core';
import { meshViewOf, readMesh, type Mesh, type MeshFirewall } from '@witan/manifest';
import { expect, it } from 'vitest';
import { meshFiles, meshMismatch } from '../src/shared/files/mesh-rules.ts';

const CLOSED: MeshFirewall = { udpIn: [], udpOut: [], metrics: false, evidence: false };
const web = { namespace: 'shop', address: 1, udpOut: [123], egress: ['example.com:443'] };
const MESH = readMesh(utf8(JSON.stringify({ workloads: { web } })));

function egressOf(firewall: MeshFirewall, mesh: Mesh | undefined): unknown {
  const [file] = meshFiles({ workload: 'web', mesh: firewall }, mesh);
  return meshViewOf(readMesh(utf8(String(file?.content))), 'web').egress;
}

it.each([CLOSED, { ...CLOSED, udpOut: [123] }])('gives the rules to a pod with %j', (mesh) => {
  expect(meshMismatch({ workload: 'web', mesh }, MESH)).toBeUndefined();
  expect(egressOf(mesh, MESH)).toHaveLength(1);
});

it.each([{ udpIn: [123] }, { udpOut: [123, 124] }, { evidence: true }, { metrics: true }])(
  'denies everything if the manifest hides the exception %j (I13)',
  (exception) => {
    const mesh = { ...CLOSED, ...exception };
    expect(meshMismatch({ workload: 'web', mesh }, MESH)).toContain(Object.keys(exception)[0]);
    expect(egressOf(mesh, MESH)).toEqual([]);
  },
);

it('denies everything once the manifest has no mesh', () => {
  expect(meshMismatch({ workload: 'web', mesh: CLOSED }, undefined)).toContain(
    'mesh.workloads.web',
  );
  expect(egressOf(CLOSED, undefined)).toEqual([]);
});

it('writes no rules in a pod outside the mesh', () => {
  expect(meshFiles({ workload: 'web', mesh: undefined }, MESH)).toEqual([]);
});
