import { ClientError } from '@witan/client';
import { expect, it } from 'vitest';
import { nextStepOf } from '../src/output/next-steps.ts';

const unreachable = (reason: string, endpoint = 'witan-0:7070'): string =>
  nextStepOf(new ClientError('CLIENT_UNREACHABLE', { endpoint, reason }));

it('names a port-forward where the way to a local address is broken', () => {
  for (const endpoint of ['127.0.0.1:7070', 'localhost:7070', '[::1]:7070']) {
    expect(unreachable('TLS_HANDSHAKE_FAILED', endpoint)).toContain('kubectl port-forward');
    expect(unreachable('HANDSHAKE_DEADLINE_EXCEEDED', endpoint)).not.toContain('port-forward');
  }
  expect(unreachable('CONNECT_FAILED')).toBe(unreachable('HANDSHAKE_DEADLINE_EXCEEDED'));
});

it('says what a cluster without a leader waits for', () => {
  expect(unreachable('SEALED')).toContain('witan recover');
  expect(unreachable('NOT_FOUNDED')).toContain('all slots');
  expect(nextStepOf(new ClientError('CLIENT_NOT_SERVED', {}))).toContain('witan recover');
});

it('says nothing where the error says enough, or is none of ours', () => {
  expect(nextStepOf(new ClientError('CLIENT_ABORTED'))).toBe('');
  expect(nextStepOf(new Error('a bug'))).toBe('');
});
