/** What a command has around it, for tests of its parts. */
import type { CommandContext } from '../../src/context.ts';
import { KubernetesPods } from '../../src/kubectl/pods.ts';
import { createPrinter } from '../../src/output/printer.ts';

/** A command's surroundings, and what it said in them. */
export interface Surroundings {
  readonly context: CommandContext;
  readonly notes: readonly string[];
}

export function surroundings(
  env: Readonly<Record<string, string | undefined>>,
  askSecret?: CommandContext['askSecret'],
): Surroundings {
  const notes: string[] = [];
  const note = (text: string): void => {
    notes.push(text);
  };
  const { signal } = new AbortController();
  const voice = { format: 'text', kind: 'Test', colours: false } as const;
  const context = {
    env,
    printer: createPrinter({ ...voice, stdout: note, stderr: note }),
    signal,
    kubernetes: new KubernetesPods(env, signal, note),
    pinned: { cluster: undefined },
    ...(askSecret === undefined ? {} : { askSecret }),
  };
  return { context, notes };
}
