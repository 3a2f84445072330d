import { expect, it } from 'vitest';
import { resultTypes } from '../../scripts/reference/result-types.ts';
import { tree } from './fixture.ts';

const Thing = {
  type: 'object',
  required: ['apiVersion', 'kind', 'names'],
  properties: {
    apiVersion: { const: 'witan.dev/v1' },
    kind: { const: 'Thing' },
    names: { type: 'array', items: { type: ['integer', 'null'] } },
    part: { $ref: '#/$defs/Part' },
  },
};

function typesOf(anyOf: readonly object[]): string {
  const schema = JSON.stringify({ anyOf, $defs: { Thing, Part: { enum: ['a', 'b'] } } });
  return resultTypes(tree({ 'packages/cli/schemas/output.json': schema }));
}

it('derives a type from each definition, without the fields that the printer adds', () => {
  const types = typesOf([{ $ref: '#/$defs/Thing' }]);
  expect(types).toContain(
    `Thing: { readonly "names": readonly (number | null)[]; readonly "part"?: Output['Part'] |`,
  );
  expect(types).toContain('Part: "a" | "b";');
});

it('rejects a result that the top-level schema would not accept', () => {
  expect(() => typesOf([])).toThrow('add Thing to the top-level anyOf');
});
