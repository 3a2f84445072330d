import { expect, it } from 'vitest';
import { LruMap } from '../src/index.ts';

it.each([
  ['get', [1, 3]],
  ['peek', [2, 3]],
] as const)('evicts the least recently used entry, after a %s of the first', (read, kept) => {
  const map = new LruMap<string, number>(2);
  map.set('a', 1);
  map.set('b', 2);
  expect(map[read]('a')).toBe(1);
  map.set('c', 3);
  expect(map.values()).toEqual(kept);
});

it('bounds the total size, and keeps no entry that exceeds it alone', () => {
  const map = new LruMap<number, string>(5, (text) => text.length);
  map.set(1, 'aaaa');
  map.set(1, 'aa');
  map.set(2, 'bbb');
  expect([map.size, map.values()]).toEqual([5, ['aa', 'bbb']]);
  map.set(3, 'cccccc');
  expect([map.size, map.values()]).toEqual([0, []]);
});
