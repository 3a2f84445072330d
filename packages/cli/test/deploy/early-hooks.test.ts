import { expect, it } from 'vitest';
import { warningOnEarlyHooks } from '../../src/commands/helm/early-hooks.ts';
import type { Revision } from '../../src/revisions/revision.ts';

const PASSWORD = 'shop/db/password';

function revision(digest: string, base: string, value: string): Revision {
  const secrets = new Map([[PASSWORD, { value }]]);
  return { digest, base, secrets, pods: new Map([['hook', [PASSWORD]]]) } as unknown as Revision;
}

const current = revision('2', '1', 'deployed');
const draft = revision('4', '2', 'next');
const withoutHook = { ...draft, pods: new Map() };

it('warns if a failed upgrade has changed a value that a pre-upgrade hook uses', () => {
  const accepted = [revision('3', '2', 'failed')];
  expect(warningOnEarlyHooks(draft, withoutHook, { current, accepted })).toContain(
    `a failed upgrade changed ${PASSWORD}`,
  );
});

it.each([
  ['the failed upgrade kept the value', withoutHook, revision('3', '2', 'deployed')],
  ['the other value is from an earlier revision', withoutHook, revision('1', '0', 'old')],
  ['the hook gets the new value', draft, revision('3', '2', 'failed')],
])('is silent if %s', (_, listed, other) => {
  expect(warningOnEarlyHooks(draft, listed, { current, accepted: [other] })).toBeUndefined();
});
