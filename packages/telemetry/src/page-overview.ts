/** The top of the dashboard and of the report: counts, and the problems of each application. */

/** From worst to best. */
export type PageSeverity =
  'failed' | 'refused' | 'missing' | 'warning' | 'exposed' | 'skipped' | 'ok';

/** Something that is wrong, and its remedy. */
export interface PageProblem {
  readonly severity: PageSeverity;
  readonly title: string;
  readonly lines: readonly string[];
  /** Empty if the lines say it. */
  readonly fix: string;
  /** Whether data is lost, or will be. */
  readonly losesData: boolean;
}

/** An application, or the cluster. */
export interface PageGroup {
  readonly name: string;
  readonly note: string;
  /** That of its worst problem, or else of `otherwise`. */
  readonly severity: PageSeverity;
  readonly problems: readonly PageProblem[];
  /** What to say if it has no problem of its own. */
  readonly otherwise: string;
}

/** The data of the overview. */
export interface PageOverview {
  readonly counts: readonly {
    readonly label: string;
    /** Undefined if it is unknown. */
    readonly count: number | undefined;
    readonly severity: PageSeverity;
  }[];
  /** Worst first. */
  readonly groups: readonly PageGroup[];
}

/** Text, or an element with its classes and children. Pages insert text as text. */
export type PageNode = string | PageElement;
type PageElement = readonly [string, string, ...PageNode[]];

/** The markup of an overview, which both pages share. */
export function overviewNodes({ counts, groups }: PageOverview): readonly PageNode[] {
  const tiles = counts.map(({ label, count, severity }): PageNode => {
    return ['div', `tile ${severity}`, ['b', '', String(count ?? 'not checked')], label];
  });
  const top: PageNode[] = tiles.length === 0 ? [] : [['div', 'tiles', ...tiles]];
  const losses = groups.flatMap(({ name, problems }) => {
    const loss = problems.find(({ losesData }) => losesData);
    return loss === undefined ? [] : [`${name} (${loss.title.toLowerCase()})`];
  });
  if (losses.length > 0) top.unshift(['p', 'banner loss', `DATA LOSS: ${losses.join(', ')}`]);
  return [...top, ...groups.map(groupNode)];
}

function groupNode({ name, note, severity, problems, otherwise }: PageGroup): PageNode {
  const state: PageNode[] = problems.length === 0 ? [['span', `badge ${severity}`, otherwise]] : [];
  const header: PageNode = ['header', '', ['h2', '', name], ['span', 'soft', note], ...state];
  return ['section', `card ${severity}`, header, ...problems.map(problemNode)];
}

function problemNode({ severity, title, lines, fix, losesData }: PageProblem): PageNode {
  const texts = lines.map((line): PageNode => ['p', '', ...withCode(line)]);
  const remedy: PageNode[] = fix === '' ? [] : [['p', 'fix', ['b', '', 'Fix '], ...withCode(fix)]];
  const body: PageNode = ['div', '', ['h3', '', title], ...texts, ...remedy];
  return [
    'div',
    losesData ? 'problem loss' : 'problem',
    ['span', `badge ${severity}`, severity],
    body,
  ];
}

/** A command, up to punctuation or the word that continues the sentence. */
const COMMAND =
  /(?:witan|kubectl)(?: (?!(?:or|and|to|with|install it|shows|again|before)(?![\w-]))[\w./=:-]+)+/;
const OPTION = /--[a-z][a-z-]*(?: [A-Z]{3,}| new\b)?/;
const CODE = new RegExp(`(?<![\\w-])(${COMMAND.source}|${OPTION.source})`);

function withCode(text: string): readonly PageNode[] {
  return text.split(CODE).map((part, at) => (at % 2 === 0 ? part : ['code', '', part]));
}
