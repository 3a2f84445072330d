/**
 * deploy/monitoring fits the cluster of deploy/, and docs/operate/monitoring.md lists its alerts.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';

const ROOT = join(import.meta.dirname, '../../..');
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

/** Every document of a YAML file; duplicate keys and other mistakes are errors. */
function documents<Kind>(text: string): readonly Kind[] {
  return parseAllDocuments(text).map((document) => {
    if (document.errors[0] !== undefined) throw document.errors[0];
    return document.toJS() as Kind;
  });
}

interface Service {
  readonly kind: string;
  readonly metadata: { readonly labels: Readonly<Record<string, string>> };
  readonly spec: {
    readonly publishNotReadyAddresses?: boolean;
    readonly ports?: readonly { readonly name: string }[];
  };
}

interface Monitor {
  readonly spec: {
    readonly jobLabel: string;
    readonly selector: { readonly matchLabels: Readonly<Record<string, string>> };
    readonly endpoints: readonly { readonly port: string }[];
  };
}

interface Rules {
  readonly spec: {
    readonly groups: readonly {
      readonly rules: readonly {
        readonly alert: string;
        readonly expr: string;
        readonly labels: { readonly severity: string };
        readonly annotations: Readonly<Record<'summary' | 'description' | 'runbook', string>>;
      }[];
    }[];
  };
}

describe('the ServiceMonitor', () => {
  it('finds each replica once, ready or not', () => {
    const [monitor] = documents<Monitor>(read('deploy/monitoring/service-monitor.yaml'));
    const wanted = monitor?.spec.endpoints.map(({ port }) => port) ?? [];
    const labels = Object.entries(monitor?.spec.selector.matchLabels ?? {});
    const found = documents<Service>(read('deploy/base/coordinators.yaml'))
      .filter(({ kind }) => kind === 'Service')
      .filter(({ metadata }) => labels.every(([name, value]) => metadata.labels[name] === value))
      .filter(({ spec }) => spec.ports?.some(({ name }) => wanted.includes(name)));
    expect(found).toHaveLength(1);
    expect(found[0]?.spec.publishNotReadyAddresses).toBe(true);
    expect(found[0]?.metadata.labels).toHaveProperty([monitor?.spec.jobLabel ?? '']);
  });
});

describe('alerts', () => {
  const [rules] = documents<Rules>(read('deploy/monitoring/alerts.yaml'));
  const alerts = rules?.spec.groups.flatMap((group) => group.rules) ?? [];

  it('are those of docs/operate/monitoring.md', () => {
    const rows = read('docs/operate/monitoring.md')
      .split('\n')
      .filter((line) => line.startsWith('| `Witan'))
      .map((line) => line.split('|').map((cell) => cell.trim().replaceAll('`', '')))
      .map((cells) => cells.slice(1, -1));
    expect(rows).toEqual(
      alerts.map(({ alert, labels, annotations }) => [alert, labels.severity, annotations.summary]),
    );
  });

  it.each(alerts)('$alert links to a runbook that names it', ({ alert, annotations }) => {
    const [path = '', anchor] = annotations.runbook.split('#');
    const headings = read(path).match(/(?<=^## ).*/gm) ?? [];
    expect(headings.map((one) => one.toLowerCase().replaceAll(' ', '-'))).toContain(anchor);
    expect(read(path)).toContain(alert);
  });

  it('say what to do, once each', () => {
    expect(new Set(alerts.map(({ alert }) => alert)).size).toBe(alerts.length);
    for (const { annotations } of alerts)
      expect(annotations.description.length).toBeGreaterThan(40);
  });
});

describe('the dashboard', () => {
  interface Panel {
    readonly id: number;
    readonly gridPos: Readonly<Record<'x' | 'y' | 'w' | 'h', number>>;
    readonly targets: readonly { readonly expr: string }[];
  }
  const { panels } = JSON.parse(read('deploy/monitoring/dashboard.json')) as { panels: Panel[] };

  it('has panels that do not overlap and ask for one cluster only', () => {
    const cells = panels.flatMap(({ gridPos: { x, y, w, h } }) =>
      Array.from({ length: w * h }, (_, at) => `${x + (at % w)} ${y + Math.floor(at / w)}`),
    );
    expect(new Set(cells).size).toBe(cells.length);
    expect(new Set(panels.map(({ id }) => id)).size).toBe(panels.length);
    for (const { expr } of panels.flatMap(({ targets }) => targets)) {
      const metrics = expr.match(/witan_\w+/g)?.length ?? 0;
      expect(metrics).toBeGreaterThan(0);
      expect(expr.split('{namespace="$namespace", job="$job"}')).toHaveLength(metrics + 1);
    }
  });
});
