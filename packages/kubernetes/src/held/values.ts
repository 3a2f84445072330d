/** The values that `witan secret set` imports from Kubernetes Secrets. */
import { heldName } from '@witan/manifest';
import { placeholdersOf, type Placeholder } from '../objects/placeholders.ts';
import { objectsOf } from '../objects/objects.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { isBase64 } from '../policy/contents.ts';
import type { Report } from '../report.ts';
import type { Source } from '../yaml/source.ts';
import { secretsIn } from './secrets.ts';

/** One key of a Secret. */
export interface SecretKey {
  /** `NAMESPACE/SECRET/KEY`. */
  readonly name: string;
  readonly namespace: string;
  readonly secret: string;
  readonly value: Uint8Array;
  readonly isHeld: boolean;
  /** False if `data` has text that Kubernetes would reject as base64. */
  readonly isValid: boolean;
  /** Set if another tool has yet to replace the value. */
  readonly placeholder: Placeholder | undefined;
}

/** Every key of every Secret in the files. */
export function secretKeysIn(
  sources: readonly Source[],
  defaultNamespace: string,
  report: Report,
): readonly SecretKey[] {
  return secretsIn(objectsOf(sources, report), defaultNamespace, report).flatMap(
    ({ object, namespace, name: secret, contents, held }) => {
      const placeholders = placeholdersOf('Secret', object.top);
      return [...contents].map(([key, value]) => {
        const isValid = isBase64(textIn(mapIn(object.top, 'data'), key) ?? '');
        const name = heldName(namespace, secret, key);
        const placeholder = placeholders.get(key);
        return { name, namespace, secret, value, isHeld: held.has(key), isValid, placeholder };
      });
    },
  );
}
