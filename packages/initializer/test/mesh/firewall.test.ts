/** `npm run test:mesh` tests the rules themselves, in network namespaces. */
import { afterEach, expect, test, vi } from 'vitest';
import { loadFirewall } from '../../src/mesh/firewall.ts';
import { joinMeshGroup } from '../../src/shared/mesh-group.ts';

const spawnSync = vi.hoisted(() => vi.fn<() => object>());
vi.mock('node:child_process', () => ({ spawnSync }));
vi.mock('node:fs', () => ({ existsSync: () => false }));
afterEach(() => void vi.unstubAllEnvs());

const SETTINGS = { udpIn: [], udpOut: [], evidence: false, metrics: false };
const failure = (found: unknown): unknown =>
  expect.objectContaining({
    code: 'INITIALIZER_MESH_FAILED',
    fields: expect.objectContaining({ found }) as unknown,
  });

test("a container outside the mesh's group does not start", () => {
  vi.stubEnv('RES_OPTIONS', '');
  expect(joinMeshGroup).toThrow(failure(process.getegid?.()));
});

test('a real guest without cgroup namespaces does not start (I10)', () => {
  expect(() => loadFirewall(SETTINGS, true)).toThrow(failure('no such file'));
  expect(spawnSync).not.toHaveBeenCalled();
});

test('a failure of nft stops the initializer', () => {
  spawnSync.mockReturnValue({ status: 1, stderr: 'Error: Operation not permitted\ntable inet' });
  expect(() => loadFirewall(SETTINGS, false)).toThrow(failure('Error: Operation not permitted'));
});
