/** The warnings of `witan secret set` about values that guests cannot use. */
import { utf8 } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { expect, it } from 'vitest';
import { brokerValueWarnings, replacedLoginWarnings } from '../../src/secrets/broker-values.ts';

const NAME = 'default/registry/login';
const MANIFEST = {
  workloads: new Map([['web', { brokerSecrets: [NAME] }]]),
} as unknown as ValidatedManifest;
const auth = btoa('user:hunter2');

const config = (entry: unknown): string =>
  JSON.stringify({ auths: { 'a.example': { auth }, 'hunter2.example': entry }, credsStore: 'x' });
const warningOf = (value: string, name = NAME): string =>
  brokerValueWarnings(MANIFEST, new Map([[name, utf8(value)]])).join('');

it('accepts credentials, image keys, and any secret that the broker does not release', () => {
  expect(warningOf(`${config({ auth, email: '' })}\n`)).toBe('');
  expect(warningOf('k'.repeat(32))).toBe('');
  expect(warningOf('hunter2', 'api-key')).toBe('');
});

it('names the workloads whose pods keep a replaced login', () => {
  const replaced = (value: string, stored: readonly string[]): string =>
    replacedLoginWarnings(MANIFEST, new Map([[NAME, utf8(value)]]), stored).join('');
  expect(replaced(config({ auth }), [NAME])).toContain('replace the pods of web.');
  expect([replaced(config({ auth }), []), replaced('k'.repeat(32), [NAME])]).toEqual(['', '']);
});

it.each([
  ['user:hunter2', 'not a JSON object'],
  [`${'k'.repeat(32)}\n`, 'image key (32 bytes)'],
  ['{"credHelpers": {"a.example": "hunter2"}}', '"auths" is missing'],
  [config({}), 'no credential helper'],
  [config(null), 'has no "auth"'],
  [config({ username: 'user', password: 'hunter2' }), 'has no "auth"'],
  [config({ auth, identitytoken: 'hunter2' }), 'identity token'],
  [config({ auth: 'user:hunter2' }), 'not base64'],
  [config({ auth: btoa('hunter2') }), 'not base64'],
])('warns without quoting the value (%#)', (value, problem) => {
  expect(warningOf(value)).toContain(problem);
  expect(warningOf(value)).not.toMatch(/hunter2|kkkk|dXNlc/);
});
