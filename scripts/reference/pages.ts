/** The generated reference pages and result types, and the check that they are up to date. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readText } from '../gates/files.ts';
import type { Finding } from '../gates/gate.ts';
import { RESULT_SCHEMA, RESULT_TYPES, resultTypes } from './result-types.ts';
import { coverageFindings, SETTING_KINDS, settingsPage } from './settings.ts';
import { telemetryPage } from './telemetry.ts';
import { outdatedVersions } from './version.ts';

/** A child process, so that the other gates do not pay for loading the programs. */
function outputOf(main: string): string {
  return execFileSync(process.execPath, [join(import.meta.dirname, main)], { encoding: 'utf8' });
}

/** The text of each page, by its path. */
export function referencePages(root: string): ReadonlyMap<string, string> {
  const pages = new Map([
    ['docs/reference/cli.md', outputOf('cli-main.ts')],
    ['docs/reference/sdk.md', outputOf('sdk-main.ts')],
    ...outdatedVersions(root),
    ['docs/reference/telemetry.md', telemetryPage()],
    ...SETTING_KINDS.map((kind) => [kind.page, settingsPage(root, kind)] as const),
  ]);
  if (existsSync(join(root, RESULT_SCHEMA))) pages.set(RESULT_TYPES, resultTypes(root));
  return pages;
}

/** Reports outdated pages and undescribed settings. A tree without docs/ has neither. */
export function referenceFindings(root: string): readonly Finding[] {
  if (!existsSync(join(root, 'docs'))) return [];
  const findings = SETTING_KINDS.flatMap((kind) => coverageFindings(root, kind));
  for (const [file, text] of referencePages(root)) {
    if (existsSync(join(root, file)) && readText(root, file) === text) continue;
    findings.push({ file, message: 'is out of date; run npm run generate' });
  }
  return findings;
}
