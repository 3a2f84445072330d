/** Runs the installed Helm, version 3 or 4, with `witan post-render` as the manual describes. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { run } from '@witan/suite';

/** A chart without any Witan settings. */
export const CHART: string = join(import.meta.dirname, 'chart');
const PLUGIN = join(import.meta.dirname, '../../deploy/helm-witan');

/** Runs Helm. @param options for `witan post-render`; undefined runs Helm without it */
export type Helm = (args: readonly string[], options?: readonly string[]) => Promise<string>;

/**
 * @param directory the working directory, which also gets Helm's plugins
 * @param entry the script that starts `witan`
 */
export async function openHelm(directory: string, entry: string): Promise<Helm> {
  const bin = join(directory, 'bin');
  mkdirSync(bin, { recursive: true });
  const script = `#!/bin/sh\nexec '${process.execPath}' '${entry}' "$@"\n`;
  writeFileSync(join(bin, 'witan'), script, { mode: 0o755 });
  const env = {
    PATH: `${bin}${delimiter}${process.env['PATH'] ?? ''}`,
    HELM_DATA_HOME: join(directory, 'helm'),
    HELM_PLUGINS: join(directory, 'helm/plugins'),
    WITAN_CONFIG_HOME: join(directory, 'config'),
    WITAN_IMAGE_OFFLINE: 'true',
  };
  const helm = (args: readonly string[]): Promise<string> =>
    run('helm', args, { cwd: directory, env, timeoutMs: 300_000 });
  const isHelm3 = (await helm(['version', '--short'])).startsWith('v3.');
  if (!isHelm3) await helm(['plugin', 'install', PLUGIN]);
  return (args, options) => {
    if (options === undefined) return helm(args);
    const given = [...(isHelm3 ? ['post-render'] : []), ...options];
    const passed = given.map((one) => `--post-renderer-args=${one}`);
    return helm([...args, '--post-renderer', 'witan', ...passed]);
  };
}
