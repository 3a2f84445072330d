/** Resolves downward API field references to a known string or to a pattern. */
import { invalid, type Fields, type Located } from '../../fields.ts';
import { textIn } from '../../objects/pods.ts';
import type { PolicySource } from '../subject.ts';

/**
 * A value known from the deployment files, or a pattern for the values that the cluster assigns.
 */
export type FieldValue = { readonly text: string } | { readonly form: string };

/** The inputs that field values depend on. */
type FieldSource = Omit<PolicySource, 'imageOf' | 'logs'>;

const ADDRESSES = '^[0-9a-fA-F.:,]*$';
const NAME = '^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$';
/** Kubernetes cuts the prefix of a generated name to this many characters, and adds five. */
const PREFIX_MAX = 58;
/** An indexed Job cuts its name further, to keep `-<index>-` in the prefix. */
const INDEX_MAX = '-2147483647-'.length;

/** Fields that say where a pod runs, with the forms of their values. */
const FORMS: ReadonlyMap<string, string> = new Map([
  ['metadata.uid', '^[0-9a-f-]{36}$'],
  ['spec.nodeName', NAME],
  ['status.hostIP', ADDRESSES],
  ['status.hostIPs', ADDRESSES],
  ['status.podIP', ADDRESSES],
  ['status.podIPs', ADDRESSES],
]);

/** @throws KubernetesError KUBERNETES_FIELD_INVALID for a field that pods do not have */
export function fieldValue(path: Located, source: FieldSource): FieldValue {
  const text = String(path.value);
  const form = FORMS.get(text);
  if (form !== undefined) return { form };
  if (text === 'metadata.name') return podName(source);
  if (text === 'metadata.namespace') {
    return source.namespace === undefined ? { form: NAME } : { text: source.namespace };
  }
  if (text === 'spec.serviceAccountName') {
    const { spec } = source;
    return {
      text: textIn(spec, 'serviceAccountName') || textIn(spec, 'serviceAccount') || 'default',
    };
  }
  const [, map, key = ''] = /^metadata\.(labels|annotations)\['([^']+)'\]$/.exec(text) ?? [];
  if (map === undefined) throw invalid(path, 'a field of the pod that Kubernetes gives out');
  const declared: Fields = map === 'labels' ? source.labels : source.annotations;
  // Controllers add some, which are unknown before the pod exists.
  return typeof declared[key] === 'string' ? { text: declared[key] } : { form: '^' };
}

/** A controller names its pods with its own name and a generated suffix. */
function podName({ kind, name, isNameGenerated }: FieldSource): FieldValue {
  const literal = (length?: number): string => name.slice(0, length).replaceAll('.', '\\.');
  if (!isNameGenerated && kind === 'Pod') return { text: name };
  if (!isNameGenerated && kind === 'StatefulSet') return { form: `^${literal()}-[0-9]+$` };
  const kept = kind === 'Job' || kind === 'CronJob' ? PREFIX_MAX - INDEX_MAX : PREFIX_MAX;
  const isWhole = !isNameGenerated && name.length < kept;
  return { form: isWhole ? `^${literal()}-[a-z0-9-]+$` : `^${literal(kept)}[a-z0-9.-]+$` };
}
