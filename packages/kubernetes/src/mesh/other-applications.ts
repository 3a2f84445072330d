/** Calls between applications: the caller names a Service, and the Service names its callers. */
import { textList } from '@witan/core';
import { isLabel, MESH_LIST_MAX, type Mesh, type MeshEndpoint } from '@witan/manifest';
import { asText, field, invalid } from '../fields.ts';
import { mapIn } from '../objects/pods.ts';
import type { FoundService } from './services.ts';

/** On a Service: the other applications that may call it, or `*` for all. */
export const CALLERS_ANNOTATION: string = 'witan.dev/callers';

const QUALIFIED = /^([^.]+)\.([^.]+)(?:\.svc(?:\..+)?)?$/;

/** @throws KubernetesError KUBERNETES_FIELD_INVALID, KUBERNETES_FIELD_WRONG_TYPE */
export function callersOf({ object }: FoundService): readonly string[] {
  const given = field(mapIn(mapIn(object.top, 'metadata'), 'annotations'), CALLERS_ANNOTATION);
  if (given === undefined) return [];
  const names = [...new Set(textList(asText(given)))];
  if (names.length <= MESH_LIST_MAX && names.every((one) => one === '*' || isLabel(one)))
    return names;
  throw invalid(given, `up to ${MESH_LIST_MAX} application names, separated by commas, or *`);
}

/**
 * A call with a namespace to a Service that is not in the files is meant for another application.
 * Without an application of its own, the active manifest must have that Service.
 *
 * @returns undefined for any other call
 */
export function externalCall(
  { name: host, port }: MeshEndpoint,
  known: {
    readonly found: readonly FoundService[];
    readonly former: Mesh | undefined;
    readonly application?: string | undefined;
  },
): MeshEndpoint | undefined {
  const [, short = '', namespace = ''] = QUALIFIED.exec(host) ?? [];
  if (!isLabel(short) || !isLabel(namespace)) return undefined;
  if (known.found.some((one) => one.name === short && one.namespace === namespace))
    return undefined;
  const name = `${short}.${namespace}`;
  const application = known.application ?? known.former?.services.get(name)?.application;
  return application === undefined ? undefined : { name, port };
}
