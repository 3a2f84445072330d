/** Records the interface of the newest release for the `released` gate. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { API_DIRECTORY, recordOf, releasedSurfaces, surfaceOf } from '../../scripts/api/surface.ts';
import { toolRoot } from '../../scripts/gates/gate.ts';
import { unpackRelease } from '../support/release.ts';

const [commit] = process.argv.slice(2);
if (commit === undefined || !/^[0-9a-f]{7,40}$/.test(commit)) {
  console.error('Usage: node scripts/setup.mjs test/releases/record-api-main.ts COMMIT');
  process.exitCode = 2;
} else {
  const directory = await mkdtemp(join(tmpdir(), 'witan-record-'));
  try {
    const root = join(directory, 'release');
    await unpackRelease(commit, root);
    const earlier = [...releasedSurfaces(toolRoot).values()];
    const file = `${API_DIRECTORY}/${String(earlier.length + 1).padStart(2, '0')}-${commit}.json`;
    await writeFile(join(toolRoot, file), recordOf(surfaceOf(root), earlier.at(-1)));
    console.log(`recorded ${file}`);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
