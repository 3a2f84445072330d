/** Reads the images of a deployment. Registries are untrusted: any failure is an error (I13). */
import { CodedError } from '@witan/core';
import type { ImageConfiguration, ReadImage } from './configuration.ts';
import { ImageError } from './errors.ts';
import { registryOf } from './reference.ts';

/** An image of a deployment. */
export interface WantedImage {
  readonly reference: string;
  /** Whether a container runs as the image's user; otherwise the layers need not be read. */
  readonly isUserWanted: boolean;
}

/** The configuration of every wanted image, by reference. */
export interface ReadImages {
  readonly images: ReadonlyMap<string, ImageConfiguration>;
}

/** @throws ImageError; and what `read` throws */
export async function readReachable(
  wanted: readonly WantedImage[],
  read: ReadImage,
): Promise<ReadImages> {
  const answers = await askRegistries(wanted, ({ reference, isUserWanted }) =>
    isUserWanted ? read(reference) : read(reference, 0),
  );
  const images = new Map<string, ImageConfiguration>();
  for (const [reference, answer] of answers) {
    if (answer instanceof CodedError) throw answer;
    images.set(reference, answer);
  }
  return { images };
}

/**
 * Asks once for each reference. If a registry is unreachable for its first image, its other images
 * get the same error without a request.
 *
 * @returns the result or the error, by reference
 */
export async function askRegistries<Result>(
  images: readonly WantedImage[],
  ask: (image: WantedImage) => Promise<Result>,
): Promise<ReadonlyMap<string, Result | CodedError>> {
  const answers = new Map<string, Result | CodedError>();
  const askOne = async (image: WantedImage): Promise<void> => {
    const answer = await ask(image).catch((error: unknown) => {
      if (error instanceof CodedError) return error as CodedError;
      throw error;
    });
    answers.set(image.reference, answer);
  };
  const unique = new Map(images.map((image) => [image.reference, image]));
  const byRegistry = Map.groupBy(unique.values(), ({ reference }) => registryOf(reference));
  await Promise.all(
    [...byRegistry.values()].map(async ([first, ...others]) => {
      if (first !== undefined) await askOne(first);
      const answer = answers.get(first?.reference ?? '');
      if (answer instanceof ImageError && answer.code === 'IMAGE_UNREACHABLE') {
        for (const { reference } of others) answers.set(reference, answer);
      } else await Promise.all(others.map(askOne));
    }),
  );
  return answers;
}
