/** When the token source replaces its client. An integration test uses a cluster. */
import { ClientError, type Client, type ClientErrorCode } from '@witan/client';
import { expect, it, vi } from 'vitest';
import { clientFor, type Pod } from '../../src/shared/pod.ts';
import { TokenSource } from '../../src/shared/tokens/source.ts';

vi.mock('../../src/shared/pod.ts', () => ({
  SHORT_ATTEMPT_MS: 40_000,
  clientFor: vi.fn<typeof clientFor>(),
  podInstance: () => Promise.resolve({}),
}));

/** A token source whose first request fails. */
function failingOnce(code: ClientErrorCode) {
  const cluster = { floor: 'first' };
  const issueToken = vi.fn<Client['issueToken']>();
  issueToken.mockRejectedValueOnce(new ClientError(code)).mockResolvedValue('token');
  vi.mocked(clientFor)
    .mockReset()
    .mockResolvedValue({ issueToken } as never);
  const source = new TokenSource({ cluster } as unknown as Pod);
  return { source, cluster, issueToken };
}

it.each([
  ['CLIENT_PIN_MISMATCH', 2],
  ['CLIENT_UNREACHABLE', 2],
  ['CLIENT_REQUEST_REFUSED', 1],
] as const)('after %s, has made %i clients', async (code, clients) => {
  const { source } = failingOnce(code);
  await expect(source.issue(['db'])).rejects.toMatchObject({ code });
  expect(await source.issue(['db'])).toBe('token');
  expect(clientFor).toHaveBeenCalledTimes(clients);
});

it("sends the renewer's current floor with each request (I6)", async () => {
  const { source, cluster, issueToken } = failingOnce('CLIENT_REQUEST_REFUSED');
  await source.issue(['db']).catch(() => undefined);
  cluster.floor = 'second';
  await source.issue(['db']);
  expect(issueToken.mock.calls.map(([{ floor }]) => floor)).toEqual(['first', 'second']);
});
