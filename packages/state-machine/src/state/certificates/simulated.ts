/** Manifests that accept simulated hardware (I11). */

/** The part of reference values that can accept simulated hardware. */
export interface Accepting {
  readonly developmentRoots?: readonly unknown[];
  readonly hardware?: Accepting;
}

/** Every certificate and token needs the answer, which on real hardware takes a full scan. */
const known = new WeakMap<object, boolean>();

/** Whether a manifest accepts simulated hardware anywhere (I11). */
export function isSimulated(manifest: {
  readonly coordinators: readonly Accepting[];
  readonly workloads: ReadonlyMap<string, { readonly referenceValues: readonly Accepting[] }>;
}): boolean {
  const accepts = (values: Accepting): boolean =>
    ((values.hardware ?? values).developmentRoots ?? []).length > 0;
  const found =
    known.get(manifest) ??
    (manifest.coordinators.some(accepts) ||
      [...manifest.workloads.values()].some(({ referenceValues }) =>
        referenceValues.some(accepts),
      ));
  known.set(manifest, found);
  return found;
}
