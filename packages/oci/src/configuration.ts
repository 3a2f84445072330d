/**
 * Image configurations. The host builds a container from the image configuration and the pod spec.
 * The guest agent runs whatever the host sends, so a policy must include both.
 */

/** An image's configuration, verified against the requested digest. */
export interface ImageConfiguration {
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
  /** `NAME=value`, in the image's order; the `PATH` of containerd where the image has none. */
  readonly environment: readonly string[];
  /** Empty where the image names none. */
  readonly workingDirectory: string;
  /** The user if the pod sets none, resolved from the image's own files. */
  readonly user: ImageUser;
  /** Paths that the image declares as volumes. */
  readonly volumes: readonly string[];
  /** Lower bound of the image's size in a guest, if known. Policies do not use it. */
  readonly bytes?: number | undefined;
  /** How a guest unpacks it differently from containerd, if that is known. */
  readonly warnings?: readonly string[] | undefined;
}

/** Numeric ids, because a guest that pulls the image itself receives no names. */
export interface ImageUser {
  readonly uid: number;
  readonly gid: number;
  /** From the image's list of groups, without `gid`, ascending; none for root. */
  readonly groups: readonly number[];
}

/**
 * Reads the configuration of `name@sha256:...`, with or without a tag before the digest.
 * @param runAsUser the pod's user. It overrides the image's user; groups still come from the image
 * @throws ImageError with a next step if it cannot be read
 */
export type ReadImage = (reference: string, runAsUser?: number) => Promise<ImageConfiguration>;

/** The image's ENTRYPOINT. Images clear that of their base with a single empty string. */
export function entrypointOf({
  entrypoint,
}: Pick<ImageConfiguration, 'entrypoint'>): readonly string[] {
  return entrypoint.length === 1 && entrypoint[0] === '' ? [] : entrypoint;
}
