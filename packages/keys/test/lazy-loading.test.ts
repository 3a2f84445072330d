import { expect, it, vi } from 'vitest';

const loaded = vi.hoisted(() => vi.fn<() => void>());
vi.mock('jose/jwt/verify', (importOriginal) => {
  loaded();
  return importOriginal();
});

it('loads jose on first use, because every program imports this package at startup', async () => {
  const { openTicket } = await import('../src/index.ts');
  const { Secret } = await import('@witan/core');
  expect(loaded).not.toHaveBeenCalled();

  expect(await openTicket(new Secret(new Uint8Array(32)), 'token', 'malformed', 0)).toBeUndefined();
  expect(loaded).toHaveBeenCalledOnce();
});
