/** `witan generate`: runs the generator, and prints its report. */
import type { CommandContext } from '../../context.ts';
import { generate, type GenerateOptions } from '../../generator/generate.ts';
import { streamOf } from '../../generator/outputs.ts';

/** With `--out -`, standard output has only the deployment. @throws as `generate` */
export async function generateCommand(
  context: CommandContext,
  options: GenerateOptions,
): Promise<void> {
  const { printer } = context;
  const { report, files } = await generate(context, options);
  const isPrinted = options.out === '-';
  // With JSON output, the protections appear only in the result.
  const hasNotes = printer.format !== 'json';
  if (hasNotes) printer.note(report.before);
  if (isPrinted) printer.note(report.text);
  else printer.result<'Generate'>(report.value, report.text);
  if (hasNotes) printer.note(report.after);
  if (isPrinted) printer.raw(streamOf(files.map(({ text }) => text)));
}
