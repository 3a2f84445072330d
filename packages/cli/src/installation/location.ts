/** Finds the Coordinators' place in Kubernetes from their endpoints. */

/** The StatefulSet of the Coordinators. */
export interface Installation {
  readonly namespace: string;
  readonly name: string;
}

/** @returns undefined unless the endpoints are those of pods */
export function installationAt(endpoints: readonly string[]): Installation | undefined {
  const [, name, namespace] = /^[^.]+\.([^.]+)-peers\.([^.]+)\.svc:/.exec(endpoints[0] ?? '') ?? [];
  return name === undefined || namespace === undefined ? undefined : { namespace, name };
}
