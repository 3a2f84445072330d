/** A Coordinator's code becomes a message and a next step, and stays in the error's fields. */
import { RemoteError } from '@witan/transport';
import { expect, it } from 'vitest';
import { failureOf } from '../src/connection/failures.ts';

const received = (code: string, status: RemoteError['status'] = 'PERMISSION_DENIED') =>
  failureOf(new RemoteError(status, { code, fields: {} }), 'a:1').error;

it.each([
  ['ROTATION_STEP_REFUSED', 'current phase', 'prepare, activate and retire'],
  ['ROTATION_SEED_CANDIDATE_KNOWN', 'already prepared', 'rotate status'],
  ['ROTATION_SEED_LINK_UNFIT', 'next seed', 'again'],
  ['REQUEST_KEY_REUSED', 'another request', 'new random key'],
  ['TOO_MANY_SERIALS', 'serial numbers', 'split'],
  ['BACKUP_TIMED_OUT', 'too long', 'closer'],
  ['NO_RECOVERY_OWNERS', 'decrypt', 'role recovery'],
  ['WORKLOAD_AMBIGUOUS', 'several workloads', 'name one'],
  ['NOT_A_WORKLOAD', 'not a workload', 'pod'],
  ['NO_EVIDENCE', 'no evidence', 'pod'],
  ['NOTHING_ASKED', 'history', 'versions'],
  ['REVISION_TOO_LARGE', 'size limit', 'split the application'],
  ['KEYS_SHARE_DAMAGED', 'share', 'witan share get'],
  ['GPU_DRIVER', 'driver', 'gpu-values'],
  ['OF_A_LATER_VERSION', 'rejected', 'upgrade this client'],
  ['constructor', 'rejected', 'upgrade this client'],
])('explains the refusal %s', (remoteCode, message, step) => {
  const error = received(remoteCode);
  expect(error).toMatchObject({ code: 'CLIENT_REQUEST_REFUSED', fields: { remoteCode } });
  expect(error.message).toContain(message);
  expect(error.nextStep).toContain(step);
});

it.each(['MANIFEST_CHANGING', 'UNEXPECTED_RESULT'])('explains a timeout after %s', (reason) => {
  const error = received(reason, 'UNAVAILABLE');
  expect(error).toMatchObject({ code: 'CLIENT_UNREACHABLE', fields: { reason } });
  expect(error.nextStep).toContain('retry');
});
