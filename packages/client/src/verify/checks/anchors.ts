/** Reports the pinned trust anchors. Each response was already checked against them on arrival. */
import { createHash } from 'node:crypto';
import { bytesEqual } from '@witan/core';
import type { VerifyFacts } from '../facts.ts';
import { passed, short, skipped, type Outcome } from './outcome.ts';

export function checkAnchors({ settled, before }: VerifyFacts): Outcome {
  const [first] = settled;
  if (first === undefined) return skipped('no replica could be verified');
  const { rootCertificate } = first.deployment;
  const fingerprint = short(createHash('sha256').update(rootCertificate).digest('hex'));
  if (before.rootCertificate === undefined) {
    return passed(`root ${fingerprint}, seen for the first time and now pinned`);
  }
  if (!bytesEqual(before.rootCertificate, rootCertificate)) {
    return passed(`root ${fingerprint}, reached from the pinned root through signed rotations`);
  }
  return passed(`root ${fingerprint}, as pinned`);
}
