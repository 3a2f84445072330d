import { describe, expect, it } from 'vitest';
import { parseReference } from '../src/reference.ts';

const DIGEST = `sha256:${'ab'.repeat(32)}`;

describe('references of images', () => {
  it.each([
    ['alpine', 'docker.io', 'library/alpine', undefined],
    ['alpine:3.20', 'docker.io', 'library/alpine', '3.20'],
    ['some/app:v1', 'docker.io', 'some/app', 'v1'],
    ['index.docker.io/alpine', 'docker.io', 'library/alpine', undefined],
    ['localhost/app', 'localhost', 'app', undefined],
    ['localhost:5000/a/b:V_1.2-3', 'localhost:5000', 'a/b', 'V_1.2-3'],
    ['[::1]:5000/app', '[::1]:5000', 'app', undefined],
    ['registry.example/a/b__c/d.e-f', 'registry.example', 'a/b__c/d.e-f', undefined],
  ])('are read as container engines read them: %s', (text, registry, repository, tag) => {
    const named = { registry, repository, ...(tag === undefined ? {} : { tag }) };
    expect(parseReference(text)).toEqual(named);
    expect(parseReference(`${text}@${DIGEST}`)).toEqual({ ...named, digest: DIGEST });
  });

  it.each([
    '',
    'Alpine',
    'app:',
    'app:-v1',
    'app@sha256:abc',
    `app@${DIGEST}0`,
    `app@${DIGEST.toUpperCase()}`,
    `app@sha512:${'ab'.repeat(64)}`,
    'registry.example/',
    'registry.example/../../app',
    'registry.example/a//b',
    'user:password@registry.example/app',
    'registry.example:99999/app',
    'https://registry.example/app',
    'registry.example/app name',
    `registry.example/${'a'.repeat(256)}`,
    'a'.repeat(100_000),
  ])('are refused where they name nothing: %s', (text) => {
    const invalid: unknown = expect.objectContaining({ code: 'IMAGE_REFERENCE_INVALID' });
    expect(() => parseReference(text)).toThrow(invalid);
  });
});
