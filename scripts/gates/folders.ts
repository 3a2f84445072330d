/**
 * Import rules for the folders of a package. Folders that import each other, directly or through
 * others, cannot be read or changed alone. Type imports count too.
 */
import type { Finding } from './gate.ts';

const COMMANDS = 'packages/cli/src/commands/';
const COMMAND_USERS = /^packages\/cli\/src\/(index|program|run|commands\/index)\.ts$/;

/** One import inside of a package. */
export interface InnerImport {
  readonly file: string;
  readonly line: number;
  /** The file that it imports, from the root of the repository. */
  readonly target: string;
}

/** The first import from each entry of a directory to each other entry. */
type Edges = Map<string, Map<string, InnerImport>>;

/**
 * Finds the circles between sibling folders at every depth. A circle may lead through files that
 * lie directly in `src`. Deeper files belong to their folder and may share code with its subfolders
 * in both directions, as an interface and its implementations do.
 */
export function circleFindings(
  source: string,
  imports: readonly InnerImport[],
): readonly Finding[] {
  const directories = new Map<string, Edges>();
  for (const found of imports) {
    const [file, target] = [found.file.split('/'), found.target.split('/')];
    const depth = file.findIndex((name, index) => name !== target[index]);
    const [from, to] = [file[depth], target[depth]];
    if (from === undefined || to === undefined) continue;
    const directory = file.slice(0, depth).join('/');
    if (directory !== source && from.endsWith('.ts')) continue;
    const edges: Edges = directories.get(directory) ?? new Map<string, Map<string, InnerImport>>();
    const known = edges.get(from) ?? new Map<string, InnerImport>();
    if (!known.has(to)) known.set(to, found);
    directories.set(directory, edges.set(from, known));
  }
  return [...directories.values()].flatMap(circlesIn);
}

/** Only the command index and the CLI's entry files may import a command's folder. */
export function commandFindings(imports: readonly InnerImport[]): readonly Finding[] {
  return imports.flatMap(({ file, line, target }) => {
    if (!target.startsWith(COMMANDS) || COMMAND_USERS.test(file)) return [];
    const folder = /^[^/]+\//.exec(target.slice(COMMANDS.length))?.[0] ?? '';
    if (file.startsWith(COMMANDS + folder)) return [];
    const message = `commands/${folder} is not a library; move the shared code to a topic folder`;
    return [{ file, line, message }];
  });
}

/** Names one way around each circle that includes a folder. */
function circlesIn(edges: Edges): readonly Finding[] {
  const reported = new Set<string>();
  const findings: Finding[] = [];
  for (const folder of [...edges.keys()].filter((part) => !part.endsWith('.ts')).toSorted()) {
    const way = wayBack(folder, edges);
    if (way === undefined || way.some((part) => reported.has(part))) continue;
    for (const part of way) reported.add(part);
    const first = edges.get(folder)?.get(way[1] ?? '');
    if (first === undefined) continue;
    const message = `folders import each other in a circle: ${way.join(' -> ')}`;
    findings.push({ file: first.file, line: first.line, message });
  }
  return findings;
}

/** The shortest way from a part back to itself; undefined where there is none. */
function wayBack(start: string, edges: Edges): readonly string[] | undefined {
  const seen = new Set<string>();
  const ways: (readonly string[])[] = [[start]];
  for (let way = ways.shift(); way !== undefined; way = ways.shift()) {
    for (const next of edges.get(way.at(-1) ?? '')?.keys() ?? []) {
      if (next === start) return [...way, start];
      if (seen.has(next)) continue;
      seen.add(next);
      ways.push([...way, next]);
    }
  }
  return undefined;
}
