/**
 * Reference pages for named settings: environment variables and annotations. The descriptions are
 * in a JSON file beside this one, and must cover exactly the names that occur in shipped source.
 */
import { globSync } from 'node:fs';
import { readJson, readText } from '../gates/files.ts';
import type { Finding } from '../gates/gate.ts';

/** One kind of setting and its page. */
export interface SettingKind {
  readonly page: string;
  readonly descriptions: string;
  readonly title: string;
  readonly introduction: string;
  /** Finds the uses in source. The first group that matched is the name. */
  readonly pattern: RegExp;
}

interface Section {
  readonly title: string;
  readonly introduction: string;
  readonly entries: readonly Entry[];
}

interface Entry {
  readonly name: string;
  /** The equivalent command-line option. */
  readonly option?: string;
  readonly default: string;
  readonly description: string;
}

export const SETTING_KINDS: readonly SettingKind[] = [
  {
    page: 'docs/reference/environment.md',
    descriptions: 'scripts/reference/environment.json',
    title: 'Environment variables',
    introduction: 'A [command-line option](cli.md) takes precedence over its environment variable.',
    pattern: /\b(WITAN_[A-Z0-9_]*[A-Z0-9]|[A-Z]+_PROXY)\b|\b(?:env\[|set\()'([A-Z_]+)'/g,
  },
  {
    page: 'docs/reference/annotations.md',
    descriptions: 'scripts/reference/annotations.json',
    title: 'Annotations',
    introduction: 'Annotations configure how Witan prepares a confidential pod.',
    // `witan.dev/v1` is an API version.
    pattern: /\b(witan\.dev\/(?!v\d)[a-z][a-z0-9-]*)/g,
  },
];

function sectionsOf(root: string, kind: SettingKind): readonly Section[] {
  return (readJson(root, kind.descriptions) ?? []) as readonly Section[];
}

/** The Markdown text of the page. */
export function settingsPage(root: string, kind: SettingKind): string {
  const blocks = [
    `# ${kind.title}`,
    `<!-- Generated from ${kind.descriptions} by npm run generate. Do not edit. -->`,
    kind.introduction,
  ];
  for (const { title, introduction, entries } of sectionsOf(root, kind)) {
    blocks.push(`## ${title}`, introduction, table(entries));
  }
  return `${blocks.join('\n\n')}\n`;
}

function table(entries: readonly Entry[]): string {
  const hasOptions = entries.some((entry) => entry.option);
  const row = (name: string, option: string, ...rest: readonly string[]): string =>
    `| ${[name, ...(hasOptions ? [option] : []), ...rest].join(' | ')} |`;
  return [
    row('Name', 'Option', 'Default', 'Description'),
    row('---', '---', '---', '---'),
    ...entries.map(({ name, option, default: fallback, description }) =>
      row(`\`${name}\``, option ? `\`${option}\`` : '', fallback, description),
    ),
  ].join('\n');
}

/** Reports names in source that have no description, and descriptions that nothing uses. */
export function coverageFindings(root: string, kind: SettingKind): readonly Finding[] {
  const entries = sectionsOf(root, kind).flatMap((section) => section.entries);
  const described = new Set(entries.map((entry) => entry.name));
  const used = new Map<string, string>();
  for (const file of globSync('packages/*/src/**/*.ts', { cwd: root }).sort()) {
    for (const match of readText(root, file).matchAll(kind.pattern)) {
      used.set(match[1] ?? match[2] ?? '', file);
    }
  }
  return [
    ...[...used]
      .filter(([name]) => !described.has(name))
      .map(([name, file]) => ({ file, message: `describe ${name} in ${kind.descriptions}` })),
    ...[...described]
      .filter((name) => !used.has(name))
      .map((name) => ({ file: kind.descriptions, message: `no shipped source uses ${name}` })),
  ];
}
