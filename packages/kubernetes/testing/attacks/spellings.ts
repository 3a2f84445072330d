/** Changes to a request that a parser might overlook: other spellings, and rearranged lists. */
import { fieldsOf, type Field, type Mutant } from './mutations.ts';

type Changes<Value> = Readonly<Record<string, (value: Value) => Value>>;

const SPELLINGS: Changes<string> = {
  'with NUL': (text) => `${text}\0`,
  'with newline': (text) => `${text}\n`,
  'with space': (text) => ` ${text} `,
  'in upper case': (text) => text.toUpperCase(),
  'in lower case': (text) => text.toLowerCase(),
  quoted: (text) => JSON.stringify(text),
  'with plus sign': (text) => text.replace(/(?<=^|=)(?:0(?=\d)|(?=\d))/, '+'),
  'with leading zero': (text) => text.replace(/(?<=^|=)(?=\d)/, '0'),
  'without prefix': (text) => text.replace(/^(CAP_|\/)/, ''),
  'without value': (text) => text.replace(/=.*/s, ''),
  'with trailing slash': (text) => text.replace(/^\/.*/s, '$&/'),
  'with double slash': (text) => text.replace(/\/(?=[^/]*$)/, '//'),
  'with dot': (text) => text.replace(/\/(?=[^/]*$)/, '/./'),
  'with .slice twice': (text) => text.replace('.slice', '$&$&'),
  'in the parent slice': (text) => text.replace(/-\w+(?=\.slice)/, ''),
  'with dot-dot': (text) => text.replace(/\/[^/]+$/, '$&/..$&'),
};

/** Values that the rules must refuse in every spelling, by the end of the place. */
const FORBIDDEN: readonly (readonly [place: RegExp, (text: string) => readonly string[]])[] = [
  [/\.(name|device)$/, () => ['lo']],
  [/\.hwAddr$/, () => ['00:00:00:00:00:00']],
  [/\.(address|gateway|source)$/, () => ['127.0.0.53', '::1', '::ffff:7f00:35']],
  [/\.dest$/, () => ['127.0.0.53/32', '127/24']],
  [
    /\.CgroupsPath$/,
    (path) => [
      path.replace(/-.*\.slice/, '.slice'),
      path.replace(/[^:]*$/, 'shared'),
      '/system.slice/kata-agent.service',
    ],
  ],
];

/** Changes at one index of a list. */
function rearrangements(at: number): Changes<readonly unknown[]> {
  const joined = (separator: string) => (list: readonly unknown[]) =>
    typeof list[at + 1] === 'string'
      ? list.toSpliced(at, 2, list.slice(at, at + 2).join(separator))
      : list;
  return {
    'moved to the end': (list) => [...list.toSpliced(at, 1), list[at]],
    repeated: (list) => [...list, list[at]],
    contradicted: (list) => (list[at] === 'ro' ? [...list, 'rw'] : list),
    'joined by space': joined(' '),
    'joined by comma': joined(','),
    split: (list) =>
      list.flatMap((item, index) =>
        index === at && typeof item === 'string' ? item.split(/[ =,:]/) : [item],
      ),
  };
}

const WHOLE_LIST: Changes<readonly unknown[]> = {
  reversed: (list) => list.toReversed(),
  'sorted and joined': (list) =>
    list.every((item) => typeof item === 'string') && list.length > 1
      ? [list.toSorted().join(' ')]
      : list,
};

function* applied<Value>(field: Field, value: Value, changes: Changes<Value>): Generator<Mutant> {
  for (const [name, change] of Object.entries(changes)) {
    const other = change(value);
    if (JSON.stringify(other) === JSON.stringify(value)) continue;
    yield { place: `${field.place} ${name}`, request: field.replace(other) };
  }
}

function* ofText(field: Field, text: string): Generator<Mutant> {
  yield* applied(field, text, SPELLINGS);
  const place = `${field.place} forbidden`;
  for (const value of FORBIDDEN.find(([end]) => end.test(field.place))?.[1](text) ?? []) {
    yield { place, request: field.replace(value) };
    yield* applied({ ...field, place }, value, SPELLINGS);
  }
}

/** Every such change to one field. The place of a mutant ends with the name of its change. */
export function* spellingsOf(request: unknown): Generator<Mutant> {
  for (const field of fieldsOf(request)) {
    if (typeof field.value === 'string') yield* ofText(field, field.value);
    if (!Array.isArray(field.value)) continue;
    const list = field.value as readonly unknown[];
    yield* applied(field, list, WHOLE_LIST);
    const item = { ...field, place: `${field.place}.#` };
    for (const at of list.keys()) yield* applied(item, list, rearrangements(at));
  }
}
