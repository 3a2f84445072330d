/**
 * `witan post-render`: `generate` as a Helm post-renderer. Helm 3 shows a post-renderer's standard
 * error only if it fails, and Helm 4 never does, so all messages also go to a log file.
 */
import { constants } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { printable } from '@witan/core';
import type { Command } from 'commander';
import type { GenerateOptions } from '../../generator/generate.ts';
import { generateCommand } from './generate.ts';
import type { CommandContext } from '../../context.ts';
import { failureText } from '../../output/printer.ts';
import { withConfigFile } from '../config-file.ts';

const LOG_FILE = 'witan-post-render.log';

/** @throws what `generate` throws */
export async function postRender(
  context: CommandContext,
  command: Command,
  given: GenerateOptions,
): Promise<void> {
  let log = '';
  const note = (text: string): void => {
    log += printable(text, '\n\t');
    context.printer.note(text);
  };
  try {
    const options = await withConfigFile(command, { ...given, file: ['-'], out: '-' });
    const printer = { ...context.printer, note };
    await generateCommand({ ...context, printer }, { ...options, isPostRenderer: true });
  } catch (error) {
    const text = failureText(error);
    log += text;
    // Helm 4 sets this for plugins. Without a terminal, the log file has to do.
    if (context.env['HELM_PLUGIN_NAME'] !== undefined) {
      await writeFile('/dev/tty', text, { flag: constants.O_WRONLY }).catch(() => undefined);
    }
    throw error;
  } finally {
    // A read-only working directory must not fail the release.
    await writeFile(LOG_FILE, log).catch(() => undefined);
  }
}
