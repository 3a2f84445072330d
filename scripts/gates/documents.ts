/**
 * Markdown: links inside the repository lead to files and headings that exist, and so does every
 * `npm run` script and every path of the repository that a document names, also one that begins
 * with its package. So does every test that the threat model names.
 */
import { existsSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { listFiles, listPackages, readJson, readText } from './files.ts';
import { type Finding, type GateReport } from './gate.ts';
import { threatModelFindings } from './threat-model.ts';

/** Checks every Markdown file of the tree. */
export function checkDocs(root: string): GateReport {
  const files = listFiles(root).filter((file) => file.endsWith('.md'));
  const findings = files.flatMap((file) => linkFindings(root, file));
  const packages = listPackages(root);
  for (const file of files) findings.push(...commandFindings(root, packages, file));
  findings.push(...threatModelFindings(root));
  return { checkedCount: files.length, checkedUnit: 'documents', findings };
}

/** Text without fenced code, each removed line kept empty so that line numbers hold. */
function prose(text: string): string {
  return text.replace(/^```[\s\S]*?^```/gm, (block) => block.replace(/[^\n]/g, ''));
}

function linkFindings(root: string, file: string): readonly Finding[] {
  const findings: Finding[] = [];
  for (const [index, content] of prose(readText(root, file)).split('\n').entries()) {
    for (const match of content.matchAll(/\]\(([^)\s]+)\)/g)) {
      const problem = linkProblem(root, file, match[1] ?? '');
      if (problem !== undefined) findings.push({ file, line: index + 1, message: problem });
    }
  }
  return findings;
}

function linkProblem(root: string, file: string, link: string): string | undefined {
  if (/^[a-z]+:/.test(link)) return undefined;
  const [path = '', anchor] = link.split('#');
  const target = path === '' ? file : posix.join(posix.dirname(file), path);
  if (target.startsWith('../') || !existsSync(join(root, target))) {
    return `link ${link} leads nowhere`;
  }
  if (anchor === undefined || !target.endsWith('.md')) return undefined;
  const known = anchorsOf(readText(root, target));
  return known.has(anchor) ? undefined : `link ${link} names a heading that does not exist`;
}

/** Heading anchors as forges make them: lower case, spaces to dashes, punctuation dropped. */
function anchorsOf(text: string): ReadonlySet<string> {
  const headings = [...prose(text).matchAll(/^#+ (.*)$/gm)].map((match) => match[1] ?? '');
  return new Set(
    headings.map((heading) =>
      heading
        .toLowerCase()
        .replace(/[^\p{L}\p{N}\s_-]/gu, '')
        .trim()
        .replaceAll(' ', '-'),
    ),
  );
}

/** A path in the repository, beside the document, or in a package: `core/src/bytes.ts`. */
const PATH =
  /`((packages|scripts|docs|proto|test|chaos|\.ci|[\w-]+(?=\/(src|testing|test)\/))\/([\w./-]+))`/g;

/** One program of several, as `scripts/tool.ts` takes it. */
const TOOL = /\bnpm run (?:-s )?(\w+) -- (\w[\w-]*)/g;

function commandFindings(
  root: string,
  packages: ReadonlyMap<string, string>,
  file: string,
): readonly Finding[] {
  const manifest = readJson(root, 'package.json') as
    { scripts?: Readonly<Record<string, string>> } | undefined;
  const scripts = manifest?.scripts ?? {};
  const tools = (readJson(root, 'scripts/tools.json') ?? {}) as Readonly<Record<string, object>>;
  const findings: Finding[] = [];
  for (const [index, content] of readText(root, file).split('\n').entries()) {
    for (const [, group = '', name = ''] of content.matchAll(TOOL)) {
      if (tools[group] === undefined || name in tools[group]) continue;
      findings.push({ file, line: index + 1, message: `npm run ${group} has no ${name}` });
    }
    for (const match of content.matchAll(/\bnpm (?:-s )?(?:run (?:-s )?([\w:-]+)|(test)\b)/g)) {
      const name = match[1] ?? match[2] ?? '';
      if (name in scripts) continue;
      findings.push({ file, line: index + 1, message: `npm script ${name} does not exist` });
    }
    for (const [, path = '', first = '', , rest = ''] of content.matchAll(PATH)) {
      const places = [join(packages.get(first) ?? first, rest), join(dirname(file), path)];
      if (places.some((place) => existsSync(join(root, place)))) continue;
      findings.push({ file, line: index + 1, message: `${path} does not exist` });
    }
  }
  return findings;
}
