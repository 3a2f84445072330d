/** The notes of many charts suggest `kubectl port-forward`, which confidential pods do not have. */
import type { ValidatedManifest } from '@witan/manifest';

/** The lines to print after the notes. @param manifest has only the release's workloads */
export function connectHints(
  { workloads, mesh }: ValidatedManifest,
  notes: string,
): readonly string[] {
  const commands = [...(mesh?.workloads.values() ?? [])].flatMap(({ name, ingress }) =>
    ingress.flatMap(({ port, mode }) => {
      const command = `  witan connect ${name}:${port} --follow-owners`;
      return { open: [], tls: [command], clients: [`${command} --key FILE`] }[mode];
    }),
  );
  if (commands.length > 0) return [`Instead of kubectl port-forward, use:\n${commands.join('\n')}`];
  if (workloads.size === 0 || !notes.includes('port-forward')) return [];
  return [
    'kubectl port-forward cannot reach confidential pods. To use witan connect instead, set ' +
      'witan.dev/ingress: PORT/clients and witan.dev/clients with --config; see ' +
      'docs/deploy/connect.md.',
  ];
}
