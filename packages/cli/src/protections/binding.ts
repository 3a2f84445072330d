/** Tells from a pod's or a Coordinator's initdata which clusters it accepts (I12). */
import { CodedError, fromUtf8, JsonField, type JsonFields } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import {
  readClusterBinding,
  readInitdata,
  SETTINGS_ENTRY,
  type ClusterBinding,
} from '@witan/manifest';

/** How a guest is bound to its cluster. */
export interface Binding extends ClusterBinding {
  readonly of: 'workload' | 'coordinator';
  /**
   * `cluster`: one cluster only. `owners`: any cluster whose first manifest the measured owners
   * approved. `none`: any genuine cluster, or for a Coordinator any first manifest.
   */
  readonly kind: 'cluster' | 'owners' | 'none';
  /** The measured JSON that the other members were read from. */
  readonly json: Readonly<Record<string, unknown>>;
}

/**
 * @param initdata the measured bytes: a document, or a Coordinator's settings as plain JSON
 * @returns undefined for bytes that are not valid initdata of Witan
 */
export function bindingIn(initdata: Uint8Array): Binding | undefined {
  try {
    const text = fromUtf8(initdata);
    const json = text.trimStart().startsWith('{')
      ? text
      : readInitdata(initdata).get(SETTINGS_ENTRY);
    return bindingInSettings(JSON.parse(json ?? ''));
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof CodedError) return undefined;
    throw error;
  }
}

/** The same for the parsed settings of a document. */
export function bindingInSettings(json: unknown): Binding | undefined {
  try {
    const settings = new JsonField(json, '', () => new SyntaxError()).object();
    return settings.field('kind').value === 'Coordinator'
      ? bindingOf('coordinator', settings)
      : bindingOf('workload', settings.required('coordinator').object());
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof CodedError) return undefined;
    throw error;
  }
}

function bindingOf(of: Binding['of'], settings: JsonFields): Binding {
  const binding = readClusterBinding(settings, nodeCrypto);
  const json = Object.fromEntries(Object.keys(binding).map((name) => [name, settings.value[name]]));
  const isPinned = binding.clusterId !== undefined || binding.rootCertificatePem !== undefined;
  const kind = isPinned ? 'cluster' : binding.firstOwners === undefined ? 'none' : 'owners';
  return { ...binding, of, kind, json };
}

/** One sentence for people; for `none` it names the remedy. */
export function describeBinding({ of, kind, clusterId, firstOwners }: Binding): string {
  if (kind === 'cluster') return `accepts only cluster ${clusterId ?? 'with the pinned root CA'}`;
  if (firstOwners === undefined) {
    return of === 'workload'
      ? "accepts any genuine cluster, including the host's; run witan generate again"
      : 'accepts a first manifest from anyone; install with --owner';
  }
  const { owners, threshold } = firstOwners;
  const keys = owners.map(({ fingerprint }) => fingerprint.slice(0, 12)).join(', ');
  return `accepts only clusters whose first manifest ${threshold} of these keys approved: ${keys}`;
}
