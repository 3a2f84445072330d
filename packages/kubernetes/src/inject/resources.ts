/**
 * Requests and limits of the containers that Witan adds. Kata sizes the virtual machine from the
 * pod's limits, so one limit in a pod that has none would decide the size of the whole machine.
 */
import { field, type Fields, type Located } from '../fields.ts';
import { limitOf } from '../objects/machine-size.ts';
import type { Amounts } from '../objects/own-resources.ts';
import { mapIn } from '../objects/pods.ts';
import { asMillis } from '../objects/quantity.ts';
import type { PodDraft } from './injector.ts';
import type { Container } from '../objects/api-types.ts';

/**
 * What a container normally uses, and what it may use. Node takes a few tenths of a CPU second to
 * start, so the CPU limit of a container that the application waits for decides the start time.
 */
export interface Size {
  readonly requests: Amounts;
  readonly limits: Amounts;
}

const RESOURCES = ['cpu', 'memory'] as const;

/**
 * A container gets a limit only for a resource that the application limits too. In a Guaranteed pod
 * it requests its limits, which keeps that QoS class.
 *
 * @param annotated replaces both the request and the limit
 * @returns undefined if the pod has pod-level resources, which all containers share
 */
export function resourcesOf(
  { spec, applications }: PodDraft,
  size: Size,
  annotated: Partial<Amounts> | undefined,
): Container['resources'] {
  if (Object.keys(mapIn(spec, 'resources').value).length > 0) return undefined;
  const requested = applications.every(isGuaranteed) ? size.limits : size.requests;
  const requests = { ...requested, ...annotated };
  const limits = RESOURCES.filter((name) => applications.some((one) => limitOf(one, name) > 0)).map(
    (name) => [name, annotated?.[name] ?? size.limits[name]] as const,
  );
  return limits.length === 0 ? { requests } : { requests, limits: Object.fromEntries(limits) };
}

/** A missing request defaults to the limit. */
function isGuaranteed(container: Located<Fields>): boolean {
  return RESOURCES.every((name) => {
    const limit = limitOf(container, name);
    const request = field(mapIn(mapIn(container, 'resources'), 'requests'), name);
    return limit > 0 && (request === undefined || asMillis(request) === limit);
  });
}
