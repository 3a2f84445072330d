/** Formats the manifests that the CLI writes. */
import { FIRST_FORM_BYTES_MAX } from '@witan/manifest';

/** Large manifests are not indented, because indentation would double their size. */
export function formatManifest(document: object): string {
  const text = JSON.stringify(document, null, 2);
  return `${text.length > FIRST_FORM_BYTES_MAX ? JSON.stringify(document) : text}\n`;
}
