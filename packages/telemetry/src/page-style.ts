/** CSS of the HTML pages: light and dark themes, small screens and print. Text always wraps. */
export const PAGE_STYLE: string = `
:root { color-scheme: light dark; --ink: #1b1f24; --soft: #59636e; --line: #d8dee4;
  --ground: #f6f8fa; --panel: #fff; --good: #1a7f37; --bad: #c0262d; --warn: #8a5a00;
  --gap: #b54708; --info: #0a5dab; }
@media (prefers-color-scheme: dark) { :root { --ink: #e6edf3; --soft: #9ba3ad; --line: #333a43;
  --ground: #0d1117; --panel: #151b23; --good: #56d364; --bad: #ff8a80; --warn: #e3b341;
  --gap: #ffab70; --info: #6cb6ff; } }
.failed, .refused, .bad { --tone: var(--bad); } .missing { --tone: var(--gap); }
.warning { --tone: var(--warn); }
.exposed { --tone: var(--info); } .minor, .skipped { --tone: var(--soft); }
.ok, .passed, .verified { --tone: var(--good); }
* { box-sizing: border-box; }
body { margin: 0 auto; max-width: 76rem; padding: 1.75rem 1.5rem 3rem; color: var(--ink);
  background: var(--ground); font: .9375rem/1.5 system-ui, sans-serif; overflow-wrap: anywhere; }
h1 { margin: .1rem 0 .75rem; font-size: 1.75rem; line-height: 1.2;
  color: var(--tone, var(--good)); }
h2 { margin: 2.25rem 0 .6rem; font-size: 1.125rem; } h3 { margin: 0; font-size: 1em; }
p { margin: .15rem 0; } .soft { color: var(--soft); } .source { margin-top: 2rem; }
.banner { margin: .5rem 0; padding: .45rem .9rem; border-radius: .5rem; color: var(--tone);
  font-weight: 600; background: color-mix(in srgb, var(--tone) 11%, var(--panel)); }
.tile, .card, .frame, dl { background: var(--panel); border: 1px solid var(--line);
  border-radius: .5rem; }
.tiles { display: grid; grid-template-columns: repeat(auto-fit, minmax(9.5rem, 1fr)); gap: .75rem;
  margin: 1rem 0; }
.tile { padding: .6rem 1rem; color: var(--soft); }
.tile b { display: block; font-size: 1.75rem; line-height: 1.2; color: var(--tone); }
.tile.ok b { color: var(--soft); font-weight: 400; }
.tile.skipped b { font-size: 1rem; line-height: 2.1; }
.card { margin: .75rem 0; border-left: .25rem solid var(--tone); }
.card header { display: flex; flex-wrap: wrap; align-items: baseline; gap: 0 .75rem;
  padding: .6rem 1rem; }
.card h2 { margin: 0; } header .badge { margin-left: auto; white-space: normal; }
.problem { display: grid; grid-template-columns: 5.5rem minmax(0, 1fr); gap: .25rem 1rem;
  align-items: baseline; padding: .65rem 1rem; border-top: 1px solid var(--line); }
.banner.loss { color: var(--panel); background: var(--bad); print-color-adjust: exact; }
.problem.loss { background: color-mix(in srgb, var(--bad) 11%, var(--panel)); }
.problem.loss h3 { color: var(--bad); }
.fix { color: var(--soft); } .fix b { color: var(--ink); margin-right: .2em; }
code { display: inline-block; max-width: 100%; padding: .1em .3em; border-radius: .25rem;
  font: .875em ui-monospace, monospace;
  color: var(--ink); background: color-mix(in srgb, var(--soft) 12%, var(--panel)); }
.badge { display: inline-block; min-width: 5.5rem; padding: .1rem .6rem; border-radius: 1rem;
  font-size: .72rem; font-weight: 700; letter-spacing: .04em; text-align: center;
  text-transform: uppercase; white-space: nowrap; color: var(--tone, var(--soft));
  background: color-mix(in srgb, currentColor 13%, var(--panel)); print-color-adjust: exact; }
.badge.missing { box-shadow: inset 0 0 0 1.5px currentColor; }
.badge.failed, .badge.refused { color: var(--panel); background: var(--tone); }
table { border-collapse: collapse; width: 100%; font-size: .875rem;
  font-variant-numeric: tabular-nums; }
th, td { padding: .5rem 1rem; text-align: left; vertical-align: baseline; }
th, dt { color: var(--soft); font-size: .8125rem; font-weight: 500; }
th::first-letter, dt::first-letter { text-transform: uppercase; }
th, td.short { overflow-wrap: normal; } td:not(.short) { min-width: 9rem; }
td.short[data-label=replica] { white-space: nowrap; }
td { border-top: 1px solid var(--line); } td[data-label=fix] { min-width: 14rem; }
dl { display: grid; grid-template-columns: repeat(auto-fit, minmax(9rem, 1fr)); gap: .75rem 1.5rem;
  margin: 0; padding: .75rem 1rem; } dd { margin: 0; }
svg { display: block; max-width: 54rem; margin: 1rem auto; }
@media (max-width: 60rem) { thead, tr td:empty { display: none; }
  table, tbody, tr { display: block; }
  tr { padding: .5rem 1rem; } tr + tr { border-top: 1px solid var(--line); }
  td, td.short { display: grid; grid-template-columns: 6.5rem minmax(0, 1fr); gap: .75rem;
    justify-items: start; padding: .1rem 0; border: 0; overflow-wrap: anywhere; }
  td::before { content: attr(data-label); color: var(--soft); } }
@media (max-width: 40rem) { body { padding: 1rem .75rem 2rem; } h1 { font-size: 1.4rem; }
  .problem { grid-template-columns: minmax(0, 1fr); justify-items: start; }
  .tiles { grid-template-columns: 1fr 1fr; gap: .5rem; } .tile { padding: .5rem .75rem; }
  .graph { display: none; } }
@media print { body { max-width: none; padding: 0; background: none; }
  .problem, tr { break-inside: avoid; } }
`;

/** The first line of a page in a simulated cluster (I11). */
export const SIMULATED_BANNER: string = 'SIMULATED TEE: no hardware protects this cluster.';
