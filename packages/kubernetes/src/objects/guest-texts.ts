/** Carries `aa.toml` and `cdh.toml` over from the initdata that a pod already has. */
import { gunzipSync } from 'node:zlib';
import { fromBase64, fieldsOf } from '@witan/core';
import {
  GUEST_ENTRIES,
  INITDATA_ANNOTATION,
  ManifestError,
  readInitdata,
  SETTINGS_ENTRY,
} from '@witan/manifest';
import { KubernetesError } from '../errors.ts';
import { asText, field, type Fields, type Located } from '../fields.ts';
import { DEPLOYMENT_CHARACTERS_MAX } from '../limits.ts';
import { mapIn, type ConfidentialPod } from './pods.ts';

const READABLE =
  'base64 of gzip of TOML with version = "0.1.0", algorithm = "sha256" and, under [data], ' +
  `"aa.toml" and "cdh.toml" as '''literal strings'''; or remove the annotation`;

/**
 * Unreadable initdata is refused: replacing it could drop the key broker that the pod trusts (I13).
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID, KUBERNETES_FIELD_WRONG_TYPE
 */
export function guestTexts(pod: ConfidentialPod): Readonly<Record<string, string>> {
  const annotation = field(pod.annotations, INITDATA_ANNOTATION);
  if (annotation === undefined || annotation.value === '') return {};
  const text = asText(annotation);
  try {
    const texts = readInitdata(unpackAnnotation(text));
    return Object.fromEntries([...texts].filter(([name]) => GUEST_ENTRIES.includes(name)));
  } catch (error) {
    // The contents are not quoted: they may include credentials for a registry or a key broker.
    const found = error instanceof ManifestError ? 'initdata in another form' : 'another encoding';
    const fields = { path: annotation.path, expected: READABLE, found };
    throw new KubernetesError('KUBERNETES_FIELD_INVALID', fields);
  }
}

/** The measured settings that an earlier run wrote; empty if there are none. */
export function earlierSettings(template: Located<Fields>): Fields {
  const annotations = mapIn(mapIn(template, 'metadata'), 'annotations');
  try {
    const initdata = unpackAnnotation(String(annotations.value[INITDATA_ANNOTATION]));
    const settings: unknown = JSON.parse(readInitdata(initdata).get(SETTINGS_ENTRY) ?? '');
    return fieldsOf(settings);
  } catch {
    // What the earlier run added then counts as the owner's, and its reserved names are refused.
    return {};
  }
}

/** Decodes the annotation, which may be wrapped into lines as `base64` prints it. */
export function unpackAnnotation(annotation: string): Uint8Array {
  const packed = fromBase64(annotation.replaceAll(/\s/g, ''));
  return gunzipSync(packed, { maxOutputLength: DEPLOYMENT_CHARACTERS_MAX });
}
