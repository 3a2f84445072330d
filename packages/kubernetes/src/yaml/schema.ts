/**
 * Scalars as kubectl reads them, which is neither YAML 1.1 nor 1.2: `0400`, `0o400` and `1_000` are
 * numbers, `on` and `no` are booleans, while times (`22:30`) and dates stay text. The rules are
 * those of go-yaml v2, through which sigs.k8s.io/yaml turns every document into JSON.
 */
import { defineScalarTag, FAILSAFE_SCHEMA, mergeTag, NOT_RESOLVED, type Schema } from 'js-yaml';
import type { CreateNodeOptions, DocumentOptions, ParseOptions, SchemaOptions } from 'yaml';

const TRUE = /^(?:y|Y|yes|Yes|YES|true|True|TRUE|on|On|ON)$/;
const FALSE = /^(?:n|N|no|No|NO|false|False|FALSE|off|Off|OFF)$/;
/** Candidates for numbers; `numberOrText` decides. */
const NUMBER_LIKE = /^(?:[-+][_.\d]|[.\d])[\da-fA-FxXoO_.+-]*$/;
const INTEGER = /^[-+]?(?:0[bB][01]+|0[xX][\da-fA-F]+|0[oO]?[0-7]+|0|[1-9]\d*)$/;
const DECIMAL = /^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:[eE][-+]?\d+)?$/;
const NOT_FINITE = /^(?:[-+]?\.(?:inf|Inf|INF)|\.nan|\.NaN|\.NAN)$/;

/** Resolves plain scalars of one form. */
interface Rule {
  readonly tag: string;
  readonly form: RegExp;
  /** The characters that this form can start with, and `''` if it can be empty. */
  readonly starts: readonly string[];
  readonly valueOf: (text: string) => unknown;
  /** Which values are written in this form. */
  readonly has: (value: unknown) => boolean;
}

const RULES: readonly Rule[] = [
  {
    tag: 'tag:yaml.org,2002:null',
    form: /^(?:~|null|Null|NULL)?$/,
    starts: ['', '~', 'n', 'N'],
    valueOf: () => null,
    has: (value) => value === null || value === undefined,
  },
  {
    tag: 'tag:yaml.org,2002:bool',
    form: new RegExp(`${TRUE.source}|${FALSE.source}`),
    starts: 'yYtToOnNfF'.split(''),
    valueOf: (text) => TRUE.test(text),
    has: (value) => typeof value === 'boolean',
  },
  {
    tag: 'tag:yaml.org,2002:int',
    form: NUMBER_LIKE,
    starts: '-+.0123456789'.split(''),
    valueOf: numberOrText,
    has: (value) => typeof value === 'number',
  },
  {
    tag: 'tag:yaml.org,2002:float',
    form: NOT_FINITE,
    starts: ['-', '+', '.'],
    // JSON cannot represent it, so kubectl and the document reader both reject it.
    valueOf: () => Number.NaN,
    has: () => false,
  },
];

function numberOrText(text: string): number | string {
  const plain = text.startsWith('.') ? text : text.replaceAll('_', '');
  if (INTEGER.test(plain)) {
    const value = Number(plain.replace(/^[-+]/, '').replace(/^0(?=[0-7])/, '0o'));
    return plain.startsWith('-') && value !== 0 ? -value : value;
  }
  const value = DECIMAL.test(plain) ? Number(plain) : Number.NaN;
  // A number too large for a double stays a string.
  return Number.isFinite(value) ? value : text;
}

/** Options of the parser that tracks source positions. */
export const YAML_OPTIONS: ParseOptions & DocumentOptions & SchemaOptions & CreateNodeOptions = {
  schema: 'failsafe',
  customTags: RULES.map(({ tag, form, valueOf, has }) => ({
    tag,
    default: true,
    identify: has,
    test: form,
    resolve: valueOf,
    stringify: ({ value }) => String(value),
  })),
  merge: true,
  logLevel: 'error',
};

/** Schema of the parser that returns only values and is ten times faster. */
export const VALUE_SCHEMA: Schema = FAILSAFE_SCHEMA.withTags(
  mergeTag,
  RULES.map(({ tag, form, starts, valueOf, has }) =>
    defineScalarTag(tag, {
      implicit: true,
      implicitFirstChars: starts,
      resolve: (text) => (form.test(text) ? valueOf(text) : NOT_RESOLVED),
      identify: has,
      represent: String,
    }),
  ),
);
