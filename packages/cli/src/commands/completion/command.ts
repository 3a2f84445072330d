/** Defines `witan completion`. */
import { wrongOption } from '../../errors.ts';
import { command, type Definition } from '../define.ts';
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

export const COMPLETION_COMMANDS: readonly Definition[] = [
  command('completion <shell>', {
    description: 'print the shell completion script for bash, zsh, fish, powershell',
    example: 'source <(witan completion bash)',
    run: ({ printer }, given) => {
      const shell = SHELLS.find((one) => one === given);
      if (shell === undefined) {
        throw wrongOption({ option: 'shell', expected: SHELLS.join(', '), found: given });
      }
      printer.result<'Completion'>({ ok: true, shell, script: SCRIPTS[shell] }, SCRIPTS[shell]);
    },
  }),
  command('__complete <form> [words...]', {
    description: 'print the candidates for a completion script',
    isHidden: true,
    example: 'witan __complete words -- cluster',
    run: async (context, form, words) => {
      const { namesFor } = await import('./names.ts');
      const { parsed, printer } = context;
      const found = await candidatesFor(parsed.parent ?? parsed, words, namesFor(context));
      const write = FORMS[form] ?? FORMS['words'];
      const script = found.map((candidate) => `${write?.(candidate) ?? ''}\n`).join('');
      printer.result<'Completion'>({ ok: true, shell: form, script }, script);
    },
  }),
];
