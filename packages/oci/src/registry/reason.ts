/** The reason in a registry's error response (OCI distribution specification, "Error Codes"). */
import { fromUtf8, isObject, printable, type Secret } from '@witan/core';
import { collect, type HttpResponse } from '@witan/downloads';

const BODY_BYTES_MAX = 8192;
const MESSAGE_CHARACTERS_MAX = 200;
/** The reason is optional, so a registry that sends it slowly is not waited for. */
const TIMEOUT_MS = 2000;

/**
 * Reads the body and closes the response. Never rejects.
 *
 * @param secrets credentials that were sent; a reason that repeats one is dropped
 * @returns ` (CODE: message)`, or an empty string
 */
export async function readReason(
  response: HttpResponse,
  secrets: readonly Secret[],
): Promise<string> {
  const timer = setTimeout(response.close, TIMEOUT_MS);
  try {
    const reason = reasonIn(await collect(response, BODY_BYTES_MAX));
    const values = secrets.map((one) => fromUtf8(one.expose()).replace(/^(Basic|Bearer) /, ''));
    if (reason === '' || values.some((value) => reason.includes(value))) return '';
    return ` (${printable(reason.slice(0, MESSAGE_CHARACTERS_MAX))})`;
  } catch {
    return '';
  } finally {
    clearTimeout(timer);
    response.close();
  }
}

function reasonIn(body: Uint8Array): string {
  const document: unknown = JSON.parse(fromUtf8(body));
  const errors = isObject(document) ? document['errors'] : undefined;
  const first: unknown = Array.isArray(errors) ? errors[0] : undefined;
  if (!isObject(first)) return '';
  return [first['code'], first['message']].filter((one) => typeof one === 'string').join(': ');
}
