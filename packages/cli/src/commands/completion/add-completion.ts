/** `witan completion`, and the command that its scripts call to get candidates. */
import type { Command } from 'commander';
import { wrongOption } from '../../errors.ts';
import { finish, type JsonOption, type RunCommand } from '../../options.ts';
import { candidatesFor, type Candidate } from './candidates.ts';
import { SCRIPTS, SHELLS } from './scripts.ts';

/** Formats a candidate and its description for each shell. */
const FORMS: Readonly<Record<string, (candidate: Candidate) => string>> = {
  words: ({ word }) => word,
  tabbed: ({ word, about }) => (about === '' ? word : `${word}\t${about}`),
  described: ({ word, about }) => {
    const escaped = word.replaceAll(':', String.raw`\:`);
    return about === '' ? escaped : `${escaped}:${about}`;
  },
};

/** Adds both commands. */
export function addCompletion(program: Command, run: RunCommand): void {
  const completion = program
    .command('completion <shell>')
    .description(`print the shell completion script for ${SHELLS.join(', ')}`);
  finish(completion, 'source <(witan completion bash)').action(
    (given: string, options: JsonOption) =>
      run(options, ({ printer }) => {
        const shell = SHELLS.find((one) => one === given);
        if (shell === undefined) {
          throw wrongOption({ option: 'shell', expected: SHELLS.join(', '), found: given });
        }
        printer.result<'Completion'>({ ok: true, shell, script: SCRIPTS[shell] }, SCRIPTS[shell]);
        return Promise.resolve();
      }),
  );
  program
    .command('__complete <form> [words...]', { hidden: true })
    .action((form: string, words: readonly string[]) =>
      run({}, async (context) => {
        const { namesFor } = await import('./names.ts');
        const found = await candidatesFor(program, words, namesFor(context));
        const write = FORMS[form] ?? FORMS['words'];
        const lines = found.map((candidate) => `${write?.(candidate) ?? ''}\n`);
        const script = lines.join('');
        context.printer.result<'Completion'>({ ok: true, shell: form, script }, script);
      }),
    );
}
