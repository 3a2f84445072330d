/** The public interface of a source tree, and the recorded interfaces of the releases. */
import { execFileSync } from 'node:child_process';
import { existsSync, globSync } from 'node:fs';
import { join } from 'node:path';
import { SDK_ENTRY } from '../build/entries.ts';
import { readJson } from '../gates/files.ts';
import { exportedShapes, type Members } from './shapes.ts';

/** What users of a release can depend on. */
export interface Surface {
  /** Space-separated words by subject, such as the flags of a command. */
  readonly names: Readonly<Record<string, string>>;
  readonly types: Members;
}

/** Holds `NUMBER-COMMIT.json` for each release, with the entries that it added or changed. */
export const API_DIRECTORY = 'test/releases/api';

/** The published modules. The first release had no SDK. */
export const MODULES: Readonly<Record<string, string>> = {
  sdk: SDK_ENTRY,
  'raft-ts': 'packages/raft-ts/src/index.ts',
};

/** @param root a source tree whose dependencies are installed */
export function surfaceOf(root: string): Surface {
  const program = join(import.meta.dirname, 'names-main.ts');
  const names = execFileSync(process.execPath, [program], { cwd: root, encoding: 'utf8' });
  const entries = Object.entries(MODULES)
    .map(([name, path]) => [name, join(root, path)] as const)
    .filter(([, path]) => existsSync(path));
  return {
    names: JSON.parse(names) as Surface['names'],
    types: exportedShapes(Object.fromEntries(entries)),
  };
}

/** The whole interface of each release by its file, the oldest first. */
export function releasedSurfaces(root: string): ReadonlyMap<string, Surface> {
  const surfaces = new Map<string, Surface>();
  let last: Surface = { names: {}, types: {} };
  for (const file of globSync(`${API_DIRECTORY}/[0-9]*.json`, { cwd: root }).toSorted()) {
    const { names, types } = readJson(root, file) as Surface;
    last = { names: { ...last.names, ...names }, types: { ...last.types, ...types } };
    surfaces.set(file, last);
  }
  return surfaces;
}

/** The file of a release, with one entry on each line. */
export function recordOf(surface: Surface, previous: Surface | undefined): string {
  const sections = (['names', 'types'] as const).map((section) => {
    const lines = Object.entries<unknown>(surface[section])
      .filter(([key, value]) => JSON.stringify(value) !== JSON.stringify(previous?.[section][key]))
      .map(([key, value]) => `${JSON.stringify(key)}:${JSON.stringify(value)}`);
    return `"${section}":{\n${lines.toSorted().join(',\n')}\n}`;
  });
  return `{${sections.join(',\n')}}\n`;
}
