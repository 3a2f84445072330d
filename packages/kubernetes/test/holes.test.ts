/** The rules that pods get, and that guests can read them. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RULES } from '../src/policy/gen/rules.ts';
import { policyRego } from '../src/policy/rego.ts';
import { ATTACKED } from '../testing/attacks/attacks.ts';
import { hasOpa, opa } from '../testing/opa.ts';
import { plainPolicy } from '../testing/plain-policy.ts';

it('pods get the rules that stand in rules.rego', () => {
  const file = new URL('../src/policy/rules.rego', import.meta.url);
  expect(RULES).toBe(readFileSync(file, 'utf8'));
});

/** What the engine in guests has, of what the rules could call. */
const BUILTINS: readonly string[] = [
  'array.concat',
  'base64url.encode',
  'bits.and',
  'concat',
  'count',
  'is_array',
  'is_object',
  'is_string',
  'json.unmarshal',
  'object.get',
  'object.union',
  'regex.match',
  'sort',
  'split',
  'startswith',
  'substring',
  'to_number',
  'trim_prefix',
  'trim_suffix',
];

function callsIn(rules: string): readonly string[] {
  const code = rules.replaceAll(/#.*|`[^`]*`|"[^"]*"/g, '');
  const own = new Set([...code.matchAll(/^([a-z_]+)\(/gm)].map(([, name = '']) => name));
  const called = [...code.matchAll(/([a-z0-9_.]+)\(/g)].map(([, name = '']) => name);
  return [...new Set(called)].filter((name) => !own.has(name));
}

it('the rules call nothing that guests do not have', () => {
  expect(callsIn(RULES).filter((name) => !BUILTINS.includes(name))).toEqual([]);
  expect(callsIn('a if crypto.sha256(x) == f(x)\nf(x) := x')).toEqual(['crypto.sha256']);
});

it('a whole policy is valid in both dialects of the language', async ({ skip }) => {
  skip(!hasOpa(), 'no opa is here, which reads policies');
  const directory = mkdtempSync(join(tmpdir(), 'witan-policy-'));
  try {
    const rego = policyRego(await plainPolicy(ATTACKED), 'pod');
    writeFileSync(join(directory, 'policy.rego'), rego);
    opa(['check', '--strict', 'policy.rego'], directory);
    opa(['check', '--v0-compatible', 'policy.rego'], directory);
    writeFileSync(join(directory, 'policy.rego'), rego.replace('package', 'packages'));
    expect(() => opa(['check', 'policy.rego'], directory)).toThrow('rego_parse_error');
  } finally {
    rmSync(directory, { recursive: true });
  }
});
