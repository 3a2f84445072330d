/**
 * Requests and limits of the containers that Witan adds. Kata sizes the virtual machine from the
 * pod's limits, so one limit in a pod that has none would decide the size of the whole machine.
 */
import { textList } from '@witan/core';
import { asText, invalid, type Fields, type Located } from './fields.ts';
import { limitOf } from './machine-size.ts';
import { mapIn } from './pods.ts';
import { asMillis } from './quantity.ts';

/** Kubernetes quantities for one container. */
export interface Amounts {
  readonly cpu: string;
  readonly memory: string;
}

/** What a pod's annotations set instead of the defaults. */
export interface OwnResources {
  readonly initializer?: Partial<Amounts> | undefined;
  readonly renewer?: Partial<Amounts> | undefined;
}

/** The renewer is nearly always idle. */
const DEFAULTS: Readonly<Record<keyof OwnResources, Amounts>> = {
  initializer: { cpu: '250m', memory: '256Mi' },
  renewer: { cpu: '50m', memory: '192Mi' },
};

/**
 * A container gets a limit only for a resource that the application limits too. It equals the
 * request, so a Guaranteed pod stays Guaranteed.
 *
 * @returns undefined if the pod has pod-level resources, which all containers share
 */
export function ownResources(
  spec: Located<Fields>,
  applications: readonly Located<Fields>[],
  container: keyof OwnResources,
  wishes: OwnResources,
): Partial<Record<'requests' | 'limits', Record<string, string>>> | undefined {
  if (Object.keys(mapIn(spec, 'resources').value).length > 0) return undefined;
  const requests = { ...DEFAULTS[container], ...wishes[container] };
  const limited = (['cpu', 'memory'] as const).filter((resource) =>
    applications.some((application) => limitOf(application, resource) > 0),
  );
  const limits = Object.fromEntries(limited.map((resource) => [resource, requests[resource]]));
  return limited.length === 0 ? { requests } : { requests, limits };
}

/**
 * Reads an annotation such as `cpu=500m,memory=384Mi`.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function readAmounts(located: Located | undefined): Partial<Amounts> | undefined {
  if (located === undefined) return undefined;
  const expected = 'cpu=QUANTITY, memory=QUANTITY or both, above 0 and separated by a comma';
  const pairs = textList(asText(located)).map((pair) => {
    const [, name, value = ''] = /^(cpu|memory)=(.+)$/.exec(pair) ?? [];
    if (name !== undefined && asMillis({ ...located, value }) > 0) return [name, value] as const;
    throw invalid(located, expected);
  });
  const amounts = Object.fromEntries(pairs);
  if (pairs.length > 0 && Object.keys(amounts).length === pairs.length) return amounts;
  throw invalid(located, expected);
}
