/**
 * Style rules that are a number or a pattern: length of functions and lines, exports of a package
 * that nothing explains, and text that may stand nowhere. docs/development/architecture.md ("House
 * rules") has them for people.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { lineCounter, sourceTrees, walk, SyntaxKind, type Node, type SourceFile } from './ast.ts';
import { unexplainedExports } from './doc-comments.ts';
import { isGenerated, isSource, listFiles, listPackages, readJson, readText } from './files.ts';
import { type Finding, type GateReport } from './gate.ts';
import { differingDependencies, missingOptionals, type LockPackage } from './lock-file.ts';

const functionLinesMax = 70;
const lineColumnsMax = 100;

/** Text that may stand in no file of ours, with the reason. */
const bannedText: readonly (readonly [RegExp, string])[] = [
  [/(?<![\w.-])\/(?:work|root|home|Users)\/[\w.-]/, 'names a path of one machine'],
  [/registry\.(?:npmjs|yarnpkg)\.|npm\.pkg\.github\./, 'names a package registry'],
  [/co-authored[-]by/i, 'carries a Co-authored trailer'],
];

/** Runs every rule on every file that a person wrote. */
export function checkTidy(root: string): GateReport {
  const files = listFiles(root).filter((file) => !isGenerated(file));
  const sources = files.filter(isSource);
  const findings: Finding[] = [];
  for (const file of files) {
    if (isText(file)) findings.push(...textFindings(file, readText(root, file)));
  }
  for (const [file, tree] of sourceTrees(root)) {
    findings.push(...functionFindings(file, tree));
  }
  findings.push(...unexplainedExports(root));
  findings.push(...lockFindings(root), ...commitFindings(root));
  return { checkedCount: sources.length, checkedUnit: 'files', findings };
}

function isText(file: string): boolean {
  const byName = /\.(ts|mts|mjs|js|json|md|ya?ml|proto|sh|txt)$/.test(file) || file === '.ci/run';
  return byName || /(^|\/)(Dockerfile|LICENSE|\.npmrc)$/.test(file);
}

function textFindings(file: string, text: string): readonly Finding[] {
  const findings: Finding[] = [];
  const hasColumnLimit = /\.(ts|mts|mjs|js|proto|sh)$/.test(file) || file === '.ci/run';
  for (const [index, content] of text.split('\n').entries()) {
    const line = index + 1;
    // The text of an error is one string literal, which cannot be wrapped.
    const isErrorText = file.endsWith('/errors.ts') && /^ {4}(['"]).*\1,$/.test(content);
    if (hasColumnLimit && !isErrorText && [...content].length > lineColumnsMax) {
      findings.push({ file, line, message: `line has more than ${lineColumnsMax} columns` });
    }
    for (const [pattern, reason] of bannedText) {
      if (pattern.test(content)) findings.push({ file, line, message: reason });
    }
  }
  return findings;
}

const functionKinds: ReadonlySet<SyntaxKind> = new Set([
  SyntaxKind.FunctionDeclaration,
  SyntaxKind.FunctionExpression,
  SyntaxKind.ArrowFunction,
  SyntaxKind.MethodDeclaration,
  SyntaxKind.Constructor,
  SyntaxKind.GetAccessor,
  SyntaxKind.SetAccessor,
]);

function functionFindings(file: string, tree: SourceFile): readonly Finding[] {
  const lineOf = lineCounter(tree.text);
  const findings: Finding[] = [];
  walk(tree, (node) => {
    if (!functionKinds.has(node.kind) || isSuite(node)) return;
    const line = lineOf(node.getStart(tree));
    const lineCount = lineOf(node.end) - line + 1;
    if (lineCount <= functionLinesMax || hasReason(tree.text, node.getStart(tree))) return;
    const message = `function of ${lineCount} lines: split it, or say above it "In one piece: ..."`;
    findings.push({ file, line, message });
  });
  return findings;
}

/** Whether the comment above a function's first line says why it is long. */
function hasReason(text: string, start: number): boolean {
  const above = text.slice(0, text.lastIndexOf('\n', start) + 1).trimEnd();
  const comment = /\/\*\*(?:(?!\*\/)[^])*\*\/$|(?:\n\s*\/\/.*)+$/.exec(above)?.[0] ?? '';
  return /\bIn one piece: \S/.test(comment);
}

/** A callback of `describe` holds tests as a file does; it is not a function to be read at once. */
function isSuite(node: Node): boolean {
  let callee: (Node & { readonly expression?: Node }) | undefined = node.parent;
  if (callee?.kind !== SyntaxKind.CallExpression) return false;
  while (callee !== undefined && callee.kind !== SyntaxKind.Identifier) callee = callee.expression;
  return callee !== undefined && (callee as Node & { readonly text?: string }).text === 'describe';
}

function lockFindings(root: string): readonly Finding[] {
  const file = 'package-lock.json';
  if (!existsSync(join(root, file))) return [];
  const lock = readJson(root, file) as { packages?: Readonly<Record<string, LockPackage>> };
  const findings = missingOptionals(lock.packages ?? {}).map(({ name, wantedBy }): Finding => ({
    file,
    message: `lacks ${name}, wanted by ${wantedBy}: npm ci will refuse it (complete-lock.ts)`,
  }));
  for (const path of ['', ...listPackages(root).values()]) {
    const entry = lock.packages?.[path];
    const manifest = readJson(root, join(path, 'package.json')) as LockPackage | undefined;
    if (manifest === undefined) continue;
    if (entry === undefined) {
      findings.push({ file, message: `lacks ${path}: npm ci will refuse it; npm install` });
      continue;
    }
    for (const name of differingDependencies(manifest, entry)) {
      const message = `differs from ${join(path, 'package.json')} in ${name}; run npm install`;
      findings.push({ file, message });
    }
  }
  const host = /"resolved": "https?:/.test(readText(root, file));
  return host ? [...findings, { file, message: 'names a package registry' }] : findings;
}

function commitFindings(root: string): readonly Finding[] {
  if (!existsSync(join(root, '.git'))) return [];
  const options = ['log', '--format=%h', '-i', '--grep=^co-authored[-]by:'];
  const { stdout } = spawnSync('git', options, { cwd: root, encoding: 'utf8' });
  return stdout
    .split('\n')
    .filter((commit) => commit !== '')
    .map((commit) => ({ file: '.git', message: `commit ${commit} carries a Co-authored trailer` }));
}
