/** The files that connect the launchers to the log sidecar. */
import { execFile } from 'node:child_process';
import { chmod, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { LogSettings } from '@witan/manifest';
import { InitializerError } from '../../errors.ts';
import { writeOutput, type OutputDirectory } from './files.ts';

/** A copy of the measured settings, so that the sidecar needs no evidence of its own. */
export const LOG_SETTINGS_FILE = '.logs/settings.json';

/** The paths of a container's FIFOs; launcher.c describes their contents. */
export function fifosOf(directory: string, container: string): [output: string, events: string] {
  const output = join(directory, '.logs', container);
  return [output, `${output}.events`];
}

/**
 * Node cannot create a FIFO, so the launcher has to be in the directory.
 *
 * @throws InitializerError INITIALIZER_OUTPUT_FAILED
 */
export async function writeLogFiles(output: OutputDirectory, logs: LogSettings): Promise<void> {
  const { directory } = output;
  const paths = logs.containers.flatMap((name) => fifosOf(directory, name));
  try {
    await mkdir(join(directory, '.logs'), { recursive: true, mode: 0o755 });
    await promisify(execFile)(join(directory, '.launch'), ['--make-fifos', ...paths]);
    // A program may switch to any user, and then open /dev/stdout.
    for (const path of paths) await chmod(path, 0o666);
  } catch (cause) {
    const message = 'the FIFOs for encrypted logs cannot be created; check the output directory';
    const options = { fields: { directory }, cause };
    throw new InitializerError('INITIALIZER_OUTPUT_FAILED', message, options);
  }
  const content = JSON.stringify(logs);
  await writeOutput(output, [{ name: LOG_SETTINGS_FILE, content, mode: 0o444 }]);
}
