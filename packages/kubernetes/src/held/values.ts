/** The values that `witan secret set` imports from Kubernetes Secrets. */
import { heldName } from '@witan/manifest';
import { objectsOf } from '../objects.ts';
import type { Report } from '../report.ts';
import type { Source } from '../yaml-source.ts';
import { secretsIn } from './secrets.ts';

/** One key of a Secret. */
export interface SecretKey {
  /** `NAMESPACE/SECRET/KEY`. */
  readonly name: string;
  readonly secret: string;
  readonly value: Uint8Array;
  readonly isHeld: boolean;
}

/** Every key of every Secret in the files. */
export function secretKeysIn(
  sources: readonly Source[],
  defaultNamespace: string,
  report: Report,
): readonly SecretKey[] {
  return secretsIn(objectsOf(sources, report), defaultNamespace, report).flatMap(
    ({ namespace, name: secret, contents, held }) =>
      [...contents].map(([key, value]) => {
        return { name: heldName(namespace, secret, key), secret, value, isHeld: held.has(key) };
      }),
  );
}
