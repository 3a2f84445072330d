/** Checks that every replica's active manifest is the expected one. */
import { bytesEqual } from '@witan/core';
import type { VerifyFacts } from '../facts.ts';
import { failed, passed, short, skipped, type Outcome } from './outcome.ts';

export function checkManifest({ settled, replicas, expectedManifest }: VerifyFacts): Outcome {
  const founded = replicas.find(
    (facts) => facts.kind === 'answered' && facts.deployment.kind === 'founded',
  );
  if (founded !== undefined) {
    return {
      ...failed(`${founded.endpoint} has no manifest yet; set one with witan set`),
      code: 'CLIENT_NO_MANIFEST',
    };
  }
  const [first] = settled;
  if (first === undefined) return skipped('no replica could be verified');
  if (expectedManifest === undefined) {
    const { digest } = first.deployment.manifest;
    return skipped(`no file was given; the active one is ${short(digest)}`);
  }
  if ('differencesFrom' in expectedManifest) {
    for (const { endpoint, deployment } of settled) {
      const found = expectedManifest.differencesFrom(deployment.manifest).join(', ');
      if (found !== '') return failed(`the active manifest of ${endpoint} differs in: ${found}`);
    }
    const { digest } = first.deployment.manifest;
    return passed(
      `${expectedManifest.name} matches; the rest of ${short(digest)} was not compared`,
    );
  }
  const { bytes, digest } = expectedManifest;
  const other = settled.find(({ deployment }) => !bytesEqual(deployment.manifest.bytes, bytes));
  if (other !== undefined) {
    return failed(
      `${other.endpoint} has a different active manifest`,
      digest,
      other.deployment.manifest.digest,
    );
  }
  return passed(`SHA-256 ${short(digest)}`);
}
