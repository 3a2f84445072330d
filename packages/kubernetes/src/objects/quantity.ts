/** Kubernetes quantities of CPU and memory. */
import { invalid, type Located } from '../fields.ts';

const QUANTITY =
  /^\+?(\d{1,19}\.?\d{0,9}|\.\d{1,9})(?:([KMGTPE]i|[numkMGTPE])|[eE]([+-]?\d{1,2}))?$/;
const DECIMAL_SUFFIXES = 'num kMGTPE';
const BINARY_SUFFIXES = ' KMGTPE';

/**
 * The quantity in thousandths, rounded up as the API server does.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function asMillis(located: Located): number {
  const { value } = located;
  const match =
    typeof value === 'string' || typeof value === 'number' ? QUANTITY.exec(String(value)) : null;
  if (match === null) throw invalid(located, 'a quantity such as 500m, 2 or 512Mi');
  const [, digits = '', suffix = ' ', exponent = '0'] = match;
  // A power of ten in the text keeps 0.07 * 1000 from becoming 70.00000000000001.
  if (suffix.endsWith('i')) {
    return Math.ceil(Number(`${digits}e3`) * 1024 ** BINARY_SUFFIXES.indexOf(suffix.charAt(0)));
  }
  return Math.ceil(
    Number(`${digits}e${3 * (DECIMAL_SUFFIXES.indexOf(suffix) - 2) + Number(exponent)}`),
  );
}
