import { isObject } from '@witan/core';
import fc from 'fast-check';
import { loadAll } from 'js-yaml';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { VALUE_SCHEMA, YAML_OPTIONS } from '../src/yaml/schema.ts';
import { transform } from './support/deployments.ts';
import { randomManifest } from './support/random-manifests.ts';

/** The first place where something of `before` is missing; additions are fine anywhere. */
function lost(before: unknown, after: unknown, path: string): string | undefined {
  if (Array.isArray(before) && Array.isArray(after)) {
    let at = 0;
    for (const [index, item] of before.entries()) {
      while (at < after.length && lost(item, after[at], '') !== undefined) at += 1;
      if (at === after.length) return `${path}[${index}]`;
      at += 1;
    }
    return undefined;
  }
  if (isObject(before) && isObject(after)) {
    for (const [key, value] of Object.entries(before)) {
      const place = lost(value, after[key], `${path}.${key}`);
      if (place !== undefined) return place;
    }
    return undefined;
  }
  return Object.is(before, after) || (before === null && after !== undefined) ? undefined : path;
}

function valuesOf(yaml: string): readonly unknown[] {
  const ended = yaml.endsWith('\n') ? yaml : `${yaml}\n`;
  return parseAllDocuments(ended, YAML_OPTIONS).map((tree) => {
    expect(tree.errors).toEqual([]);
    return tree.toJS() as unknown;
  });
}

describe('any plain manifest', () => {
  it('keeps every value and every comment, and changes once', () => {
    fc.assert(
      fc.property(fc.nat(), (seed) => {
        const before = randomManifest(seed);
        const { yaml: after, workloads } = transform(before);
        const documents = after.endsWith('\n') ? after : `${after}\n`;
        expect(loadAll(documents, { schema: VALUE_SCHEMA })).toEqual(valuesOf(after));
        expect(lost(valuesOf(before), valuesOf(after), '')).toBeUndefined();
        expect(after.match(/# [ct]\d+/g)).toEqual(before.match(/# [ct]\d+/g));
        const isWindows = before.includes('\r\n');
        expect(/(?<!\r)\n/.test(after)).toBe(!isWindows);
        const again = transform(after);
        expect(again.yaml).toBe(after);
        expect(again.workloads).toEqual(workloads);
      }),
      { seed: 20, numRuns: 150 },
    );
  });

  it('is looked at closely: what is missing or different is found', () => {
    expect(lost({ a: [1, { b: 2 }] }, { a: [0, 1, { b: 2, c: 3 }] }, '')).toBeUndefined();
    expect(lost({ a: [1, { b: 2 }] }, { a: [{ b: 2 }, 1] }, '')).toBe('.a[1]');
    expect(lost({ a: { b: 'x' } }, { a: { b: 'y' } }, '')).toBe('.a.b');
  });
});
