import { expect, it } from 'vitest';
import { parseOperation } from '../src/work/program.ts';

function failedLine(...reasons: readonly string[]): string {
  const attempts = reasons.map((reason) => ({ code: 'CLIENT_UNREACHABLE', fields: { reason } }));
  const result = { error: attempts.at(-1), attempts };
  return JSON.stringify({ kind: 'failed', call: { name: 'issue', workload: 'orders', result } });
}

it('counts a failed request as refused only if none of its attempts was sent', () => {
  expect(parseOperation(failedLine('CONNECT_FAILED'))).toEqual({
    name: 'issue',
    asked: { workload: 'orders' },
    outcome: { kind: 'refused', code: 'CLIENT_UNREACHABLE', detail: 'CONNECT_FAILED' },
  });
  const sent = parseOperation(failedLine('CONNECTION_LOST', 'CONNECT_FAILED'));
  expect(sent?.outcome.kind).toBe('unknown');
});

it.each(['{"kind":"ready"}', 'a warning', failedLine('CONNECT_FAILED').slice(0, -1)])(
  'skips a line without a complete call (%#)',
  (line) => expect(parseOperation(line)).toBeUndefined(),
);
