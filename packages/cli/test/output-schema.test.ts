/** The schema of the JSON output, and the check that other tests apply with it. */
import { readFileSync } from 'node:fs';
import { Ajv2020 } from 'ajv/dist/2020.js';
import { expect, it } from 'vitest';
import { demandDescribed } from '../testing/index.ts';

it('compiles as a whole', () => {
  const text = readFileSync(new URL('../schemas/output.json', import.meta.url), 'utf8');
  const validate = new Ajv2020({ allowUnionTypes: true }).compile(JSON.parse(text) as object);
  expect(validate({})).toBe(false);
});

it.each([
  [{ kind: 'Unknown' }, 'lacks Unknown'],
  [{ kind: 'CallList' }, "required property 'carried'"],
  [{ kind: 'CallList', extra: 1 }, 'additional properties'],
])('rejects %j', (fields, message) => {
  const line = JSON.stringify({ apiVersion: 'witan.dev/v1', ...fields });
  expect(() => demandDescribed(line)).toThrow(message);
});
