/** How initdata binds a guest to its cluster. */
import { makeOwner } from '@witan/client/testing';
import { utf8 } from '@witan/core';
import { writeInitdata } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { bindingIn, describeBinding } from '../../src/protections/binding.ts';

const { pair } = makeOwner('alice');
const firstOwners = { keys: [pair.publicKeyPem], threshold: 1 };
const clusterId = 'ab'.repeat(32);
const document = (settings: object): Uint8Array =>
  writeInitdata({ 'witan.json': `${JSON.stringify(settings)}\n` });
const pod = (coordinator: object): Uint8Array => document({ kind: 'Workload', coordinator });

describe('the binding in initdata (I12)', () => {
  it.each([
    [pod({ endpoints: [] }), 'workload', 'none', 'any genuine cluster'],
    [pod({ firstOwners }), 'workload', 'owners', pair.fingerprint.slice(0, 12)],
    [pod({ firstOwners, clusterId }), 'workload', 'cluster', clusterId],
    [pod({ rootCertificatePem: 'PEM' }), 'workload', 'cluster', 'pinned root'],
    [document({ kind: 'Coordinator' }), 'coordinator', 'none', '--owner'],
    [utf8(JSON.stringify({ kind: 'Coordinator', firstOwners })), 'coordinator', 'owners', '1 of'],
  ])('is recognized: case %#', (initdata, of, kind, words) => {
    const binding = bindingIn(initdata);
    expect(binding).toMatchObject({ of, kind });
    expect(binding && describeBinding(binding)).toContain(words);
  });

  it.each([
    ['other bytes', utf8('x')],
    ['a threshold of 0', pod({ firstOwners: { ...firstOwners, threshold: 0 } })],
    ['a threshold above the keys', pod({ firstOwners: { ...firstOwners, threshold: 2 } })],
    [
      'one key twice',
      pod({ firstOwners: { keys: Array(2).fill(pair.publicKeyPem), threshold: 2 } }),
    ],
    ['a malformed key', pod({ firstOwners: { keys: ['x'], threshold: 1 } })],
    ['a short cluster id', pod({ clusterId: 'ab' })],
  ])('is unknown for %s', (_what, initdata) => {
    expect(bindingIn(initdata)).toBeUndefined();
  });
});
