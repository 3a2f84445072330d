/** Every code that a Coordinator sends has a message and a next step in the client. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, expectTypeOf, it } from 'vitest';
import { refusalText, type WireCode } from '@witan/client';
import type { ReplicaErrorCode } from '@witan/replica';
import type { StateRefusalCode } from '@witan/state-machine';

const SOURCES = join(import.meta.dirname, '../../packages/{coordinator,transport}/src/**/*.ts');
const SENT = /(?<=new PublicError\(\s*[\w']+,\s*')[A-Z_]+(?=')/g;

const codesIn = (text: string): readonly string[] => text.match(SENT) ?? [];
const lacksStep = (code: string): boolean => refusalText(code)?.includes('; ') !== true;

it('explains every code that the servers send', () => {
  expectTypeOf<Exclude<StateRefusalCode | ReplicaErrorCode, WireCode>>().toEqualTypeOf<never>();
  const codes = new Set(globSync(SOURCES).flatMap((file) => codesIn(readFileSync(file, 'utf8'))));
  expect(codes.size).toBeGreaterThan(40);
  expect([...codes].filter(lacksStep)).toEqual([]);
});

it('notices a code that is not in the table', () => {
  const planted = "throw new PublicError(\n  'ABORTED',\n  'BRAND_NEW', 'text');";
  expect(codesIn(planted).filter(lacksStep)).toEqual(['BRAND_NEW']);
});
