import { expect, it } from 'vitest';
import { parseSettings } from '../src/settings.ts';

it('reads the endpoints of a block scalar', () => {
  const WITAN_ENDPOINTS = 'witan-0:7070\r\nwitan-1:7070,\n\n';
  const settings = parseSettings(['--initdata', 'file'], { WITAN_ENDPOINTS });
  expect(settings?.endpoints).toEqual(['witan-0:7070', 'witan-1:7070']);
});

it('reads times as seconds or as durations, within the same limits', () => {
  const parse = (time: string) =>
    parseSettings(['--initdata', 'file', '--timeout', time], { WITAN_CHECK: time });
  for (const time of ['90', '1m30s'])
    expect(parse(time)).toMatchObject({ timeoutMs: 90_000, checkMs: 90_000 });
  for (const time of ['0s', '500ms', '2d', '5x'])
    expect(() => parse(time)).toThrow(expect.objectContaining({ code: 'INITIALIZER_USAGE' }));
});
