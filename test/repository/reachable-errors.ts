/**
 * Finds the source text that a command's action can reach in the CLI, by following the names of
 * top-level declarations. It relies on prettier's layout, and errs towards finding too much.
 */
import { globSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

const DECLARATION = /^(?=(?:export )?(?:async )?(?:function|const|let|class|interface|type)\b)/m;
const VALUE_NAME = /^(?:export )?(?:async )?(?:function\*?|const|let|class) (\w+)/;
const IMPORT = /^(?:import|export) \{([^}]*)\} from '([^']+)'/gm;
const LAZY_IMPORT = /import\('(\.[^']+)'\)/g;
/** Strings, words in a sentence, and members. */
const NOT_A_REFERENCE =
  /'[^'\n]*'|witan \w+|\b\w+(?= (?!as |in|of |satisfies|implements)[a-z])|(?<!\.\.)\.\w+/g;
/** Starts another command, whose exit code its callers do not pass on. */
const NESTED_RUN = 'packages/cli/src/run.ts';
const PACKAGES: Readonly<Record<string, string>> = { '@witan/cli': 'packages/cli/src/index.ts' };

interface Module {
  readonly declarations: ReadonlyMap<string, string>;
  /** The file and the original name of each imported or re-exported name. */
  readonly imports: ReadonlyMap<string, readonly [string, string]>;
}

/** The declarations of some source files. */
export class Declarations {
  readonly #modules = new Map<string, Module>();
  /** Modules that are loaded with `import()`, as the implementation of each command is. */
  readonly #lazy = new Set<string>();

  constructor(root: string, pattern: string) {
    for (const file of globSync(pattern, { cwd: root })) {
      const text = readFileSync(join(root, file), 'utf8').replaceAll(
        /\/\*\*.*?\*\/|^ *\/\/[^\n]*/gms,
        '',
      );
      this.#modules.set(file, parse(file, text));
      for (const [, path = ''] of text.matchAll(LAZY_IMPORT)) this.#lazy.add(resolve(file, path));
    }
  }

  /**
   * @param action its source text
   * @returns the text of every declaration that it reaches
   */
  reachedFrom(action: string): string {
    const named = [...this.#lazy].filter((file) => action.includes(`/${basename(file)}`));
    const exact = named.filter((file) => action.includes(file.replace(/.*\/src\//, '/src/')));
    const texts = new Map<string, string>();
    const visit = (file: string, name: string): void => {
      if (file === NESTED_RUN) return;
      const module = this.#modules.get(file);
      const text = module?.declarations.get(name);
      const imported = module?.imports.get(name);
      if (imported !== undefined) visit(...imported);
      if (text === undefined || texts.has(`${file} ${name}`)) return;
      texts.set(`${file} ${name}`, text);
      for (const word of wordsOf(text.replaceAll(NOT_A_REFERENCE, ''))) visit(file, word);
      for (const [, path = ''] of text.matchAll(LAZY_IMPORT)) enter(resolve(file, path), text);
    };
    const enter = (file: string, caller: string): void => {
      for (const word of wordsOf(caller.replaceAll(/'[^'\n]*'|"[^"\n]*"/g, ''))) {
        if (this.#modules.get(file)?.declarations.get(word)?.startsWith('export'))
          visit(file, word);
      }
    };
    for (const file of [exact, named].find((some) => some.length > 0) ?? this.#lazy)
      enter(file, action);
    return [...texts.values()].join('\n');
  }
}

function parse(file: string, text: string): Module {
  const declarations = new Map<string, string>();
  for (const part of text.split(DECLARATION)) {
    const name = VALUE_NAME.exec(part)?.[1];
    if (name !== undefined) declarations.set(name, part);
  }
  const imports = new Map<string, readonly [string, string]>();
  for (const [, names = '', path = ''] of text.matchAll(IMPORT)) {
    for (const one of names.split(',')) {
      const [name = '', local = name] = one.trim().split(' as ');
      imports.set(local, [resolve(file, path), name]);
    }
  }
  return { declarations, imports };
}

function resolve(file: string, path: string): string {
  return PACKAGES[path] ?? join(dirname(file), path);
}

function wordsOf(text: string): ReadonlySet<string> {
  return new Set(text.match(/\w+/g));
}
