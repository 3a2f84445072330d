/** The sequence for a chart that the test does not know. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Sequence } from './sequences.ts';

/** The names of the charts in a directory. */
export function chartsIn(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => existsSync(join(directory, name, 'Chart.yaml')));
}

/**
 * Installs, changes and rolls back a chart. These files beside it are optional:
 *
 * - `CHART.yaml` has values for the installation.
 * - `CHART.change.yaml` has values for the upgrade, which otherwise sets `podAnnotations`.
 * - `CHART.options` has options for `witan helm`, in which `$RELEASE` is the release and namespace.
 */
export function chartSequence(name: string, chart: string): Sequence {
  const valuesIn = (file: string): readonly string[] | undefined =>
    existsSync(file) ? [`--values=${file}`] : undefined;
  const options = existsSync(`${chart}.options`) ? readFileSync(`${chart}.options`, 'utf8') : '';
  const own = options.replaceAll('$RELEASE', name).match(/\S+/g) ?? [];
  const first = [name, chart, ...(valuesIn(`${chart}.yaml`) ?? [])];
  const change = valuesIn(`${chart}.change.yaml`) ?? ['--set=podAnnotations.revision=second'];
  const [install, upgrade] = [
    ['install', ...first],
    ['upgrade', name, chart, '--reuse-values', ...change],
  ];
  const steps = [
    { name: 'install', helm: install, witan: [...install, '--hold-secrets', ...own] },
    { name: 'change', helm: upgrade, witan: [...upgrade, ...own] },
    { name: 'roll back', helm: ['rollback', name], witan: ['rollback', name] },
  ];
  return { name, templates: [first], steps };
}
