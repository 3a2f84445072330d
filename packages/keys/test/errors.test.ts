import { expect, it } from 'vitest';
import { seedFromBytes } from '@witan/keys';

it('refuses a seed of another length', () => {
  expect(() => seedFromBytes(new Uint8Array(31))).toThrow(
    expect.objectContaining({
      code: 'KEYS_SEED_LENGTH',
      fields: { expected: 32, found: 31 },
    }) as Error,
  );
});
