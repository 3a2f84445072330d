/** The reference page of the Coordinator's metrics and log fields. */
import { exposedName, FIELDS, METRICS } from '@witan/telemetry';

/** The text of docs/reference/telemetry.md. */
export function telemetryPage(): string {
  const metrics = Object.entries(METRICS).map(
    ([name, row]) => `| \`${exposedName(name, row)}\` | ${row.kind} | ${row.help} |`,
  );
  const fields = Object.entries(FIELDS).map(([name, meaning]) => `| \`${name}\` | ${meaning} |`);
  return `# Metrics and log fields

<!-- Generated from packages/telemetry by npm run generate. Do not edit. -->

[Monitoring](../operate/monitoring.md) explains how to collect these from the Coordinators.

## Metrics

| Metric | Kind | Meaning |
| --- | --- | --- |
${metrics.join('\n')}

## Log fields

| Field | Meaning |
| --- | --- |
${fields.join('\n')}
`;
}
