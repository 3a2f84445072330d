/**
 * The word budget of the manual: the Markdown files in docs/, without the generated pages. A word
 * is a whitespace-separated token with a letter or digit. Code blocks and tables count.
 */
import { readText } from './files.ts';
import { type Finding } from './gate.ts';

const WORDS_MAX = 65_000;

/** The gates `generated` and `errors` compare these pages with their sources. */
const GENERATED = /^docs\/reference\/(annotations|cli|environment|errors|telemetry)\.md$/;

/** Counts the words of the manual's pages among the given Markdown files. */
export function manualSize(
  root: string,
  files: readonly string[],
): { readonly figure: string; readonly findings: readonly Finding[] } {
  const words = files
    .filter((file) => file.startsWith('docs/') && !GENERATED.test(file))
    .flatMap((file) => readText(root, file).split(/\s+/))
    .filter((token) => /[\p{L}\p{N}]/u.test(token)).length;
  const figure = `the manual has ${words} words outside generated pages (budget: ${WORDS_MAX})`;
  const finding = { file: 'docs', message: `${figure}; remove what another page already says` };
  return { figure, findings: words > WORDS_MAX ? [finding] : [] };
}
