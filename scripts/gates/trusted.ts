/**
 * The `trusted` gate: bundles each TEE program, and compares the source files that contribute to it
 * with the scope and the size budgets in scripts/trusted-scope.json. See
 * docs/security/audit-scope.md.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, matchesGlob } from 'node:path';
import { bundle } from '../build/bundle.ts';
import { loadedFiles } from '../build/programs.ts';
import type { Finding, GateReport } from './gate.ts';

const SCOPE_FILE = 'scripts/trusted-scope.json';
const NPM_PACKAGE = /.*node_modules\/((?:@[^/]+\/)?[^/]+)/;

/** What may contribute code to a program. */
interface Scope {
  /** Glob patterns of source files. */
  readonly own: readonly string[];
  /** Package names. */
  readonly npm: readonly string[];
}

interface Program extends Scope {
  readonly entry: string;
  /** Budgets in bundled bytes, which exclude unused code and nearly all comments. */
  readonly bytesMax: Readonly<Record<keyof Scope, number>>;
}

interface ScopeTable {
  /** Belongs to the scope of every program. */
  readonly shared: Scope;
  readonly programs: Readonly<Record<string, Program>>;
}

/** A source file that contributes code. */
interface Source {
  readonly file: string;
  readonly kind: keyof Scope;
  /** Its folder or npm package. */
  readonly group: string;
  /** What it adds to the bundle. */
  readonly bytes: number;
}

/** Fails on code outside a program's scope, an unused entry of the scope, or an exceeded budget. */
export async function checkTrusted(root: string): Promise<GateReport> {
  const table = JSON.parse(readFileSync(join(root, SCOPE_FILE), 'utf8')) as ScopeTable;
  const findings: Finding[] = [];
  const figures: string[] = [];
  let checkedCount = 0;
  for (const [name, program] of Object.entries(table.programs)) {
    const sources = await sourcesOf(root, program.entry);
    checkedCount += sources.length;
    for (const kind of ['own', 'npm'] as const) {
      const ofKind = sources.filter((source) => source.kind === kind);
      findings.push(...checkScope(name, ofKind, [...table.shared[kind], ...program[kind]]));
      const bytes = ofKind.reduce((sum, source) => sum + source.bytes, 0);
      const figure = `${name}: ${bytes} ${kind} bytes, budget ${program.bytesMax[kind]}`;
      figures.push(figure);
      if (bytes <= program.bytesMax[kind]) continue;
      const message = `${figure}; remove code, or raise the budget and say why in the commit`;
      findings.push({ file: SCOPE_FILE, message });
    }
  }
  return { checkedCount, checkedUnit: 'bundled files', findings, figures };
}

function checkScope(
  program: string,
  sources: readonly Source[],
  scope: readonly string[],
): readonly Finding[] {
  const isIn = ({ file, kind, group }: Source, entry: string): boolean =>
    kind === 'own' ? matchesGlob(file, entry) : group === entry;
  const outside = sources.filter((source) => !scope.some((entry) => isIn(source, entry)));
  const unused = scope.filter((entry) => !sources.some((source) => isIn(source, entry)));
  return [
    ...[...Map.groupBy(outside, ({ group }) => group)].map(([group, files]) => ({
      file: group,
      message:
        `${files.map(({ file }) => basename(file)).join(', ')}: outside the scope of the ` +
        `${program}; remove the import, or add what must run in the TEE to ${SCOPE_FILE}`,
    })),
    ...unused.map((entry) => ({
      file: SCOPE_FILE,
      message: `the ${program} has no code from ${entry}; remove it from its scope`,
    })),
  ];
}

/** The sources of exactly those files that an image copies. */
async function sourcesOf(root: string, entry: string): Promise<readonly Source[]> {
  const out = mkdtempSync(join(tmpdir(), 'witan-trusted-'));
  const metafile = await bundle(root, out, { main: entry }).finally(() => {
    rmSync(out, { recursive: true, force: true });
  });
  const files = [...loadedFiles(metafile, 'main.js')]
    .flatMap((output) => Object.entries(metafile.outputs[output]?.inputs ?? {}))
    // A name with a prefix, such as `omitted:`, is an empty module that the bundler made up.
    .filter(([file, { bytesInOutput }]) => bytesInOutput > 0 && !file.includes(':'));
  return files.map(([file, { bytesInOutput }]) => {
    const npmPackage = NPM_PACKAGE.exec(file)?.[1];
    const kind = npmPackage === undefined ? 'own' : 'npm';
    return { file, kind, group: npmPackage ?? dirname(file), bytes: bytesInOutput };
  });
}
