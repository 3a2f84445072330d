/** Manifests that accept simulated hardware (I11). */

/** The part of reference values that can accept simulated hardware. */
export interface Accepting {
  readonly developmentRoots?: readonly unknown[];
  readonly hardware?: Accepting;
}

/** Whether a manifest accepts simulated hardware anywhere (I11). */
export function isSimulated(manifest: {
  readonly coordinators: readonly Accepting[];
  readonly workloads: ReadonlyMap<string, { readonly referenceValues: readonly Accepting[] }>;
}): boolean {
  const accepts = (values: Accepting): boolean =>
    ((values.hardware ?? values).developmentRoots ?? []).length > 0;
  if (manifest.coordinators.some(accepts)) return true;
  // Avoid building a combined list: this runs for every certificate.
  for (const { referenceValues } of manifest.workloads.values()) {
    if (referenceValues.some(accepts)) return true;
  }
  return false;
}
