/** The launcher, a static executable whose source is launcher/launcher.c in this package. */
import type { OutputFile } from '../shared/files/files.ts';
import { LAUNCHER } from '../gen/launcher.ts';

/** Its name selects the steps that earlier releases had separate executables for. */
const NAMES: readonly string[] = [
  '.launch',
  '.discard-output',
  '.check-hosts',
  '.check-hosts-discard-output',
];

/** The launcher under each of its names, as files of the output directory. */
export function launcherFiles(): readonly OutputFile[] {
  const content = Buffer.from(LAUNCHER, 'base64');
  return NAMES.map((name) => ({ name, content, mode: 0o555 }));
}
