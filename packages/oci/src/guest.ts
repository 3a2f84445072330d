/** Where the guest's image client, image-rs, treats an image differently from containerd. */
import { ImageError } from './errors.ts';
import { chooseEntry, PLATFORM, type Descriptor, type IndexEntry } from './manifest.ts';

/** The layers of an image, and the indexes that led to it, the outermost first. */
export interface ImageStructure {
  readonly indexes: readonly (readonly IndexEntry[])[];
  readonly layers: readonly Descriptor[];
}

/** The paths of all distinct layers have to fit into the 4,096 bytes of a mount's options. */
const GUEST_LAYERS_MAX = 104;
/** A compressed layer up to this size has no file. Builders add many of those. */
const EMPTY_LAYER_BYTES = 64;
/** 1,024 zeros. */
const EMPTY_TAR = 'sha256:5f70bf18a086007016e948b04aed3b82103a36bea41755b6cddfaf10ace3c6ef';

/**
 * @returns warnings for an image that a guest unpacks to other files
 * @throws ImageError IMAGE_UNUSABLE_IN_GUEST
 */
export function checkForGuest(
  image: string,
  { indexes, layers }: ImageStructure,
): readonly string[] {
  const innermost = indexes.at(-1);
  const chosen = innermost && chooseEntry('index', innermost);
  const nextStep = `name the image by the digest ${chosen?.digest}`;
  if (indexes.length > 1) {
    const fields = { expected: 'one index, as guests require', found: 'an index in an index' };
    throw new ImageError('IMAGE_UNUSABLE_IN_GUEST', { image, what: 'index', ...fields, nextStep });
  }
  const distinct = new Set(layers.map(({ digest }) => digest)).size;
  if (distinct > GUEST_LAYERS_MAX) {
    const expected = `at most ${GUEST_LAYERS_MAX} layers, which a guest can mount`;
    const fields = { expected, found: String(distinct), nextStep: 'merge some layers' };
    throw new ImageError('IMAGE_UNUSABLE_IN_GUEST', { image, what: 'manifest', ...fields });
  }
  const warnings: string[] = [];
  const first = innermost?.find(({ platform }) => `${platform}/`.startsWith(`${PLATFORM}/`));
  if (first?.digest !== chosen?.digest) {
    warnings.push(
      `a guest pulls the first amd64 variant of this index, ${first?.digest}, but runs it with ` +
        `the command and user of plain ${PLATFORM}; ${nextStep}`,
    );
  }
  const repeated = repeatedLayer(layers);
  if (repeated !== undefined) {
    warnings.push(
      `a guest applies the repeated layer ${repeated} only the first time, so the layers in ` +
        'between override its files; rebuild the image without the repetition',
    );
  }
  return warnings;
}

function repeatedLayer(layers: readonly Descriptor[]): string | undefined {
  const seen = new Set<string>();
  let previous = '';
  for (const { digest, size } of layers) {
    if (size <= EMPTY_LAYER_BYTES || digest === EMPTY_TAR || digest === previous) continue;
    if (seen.has(digest)) return digest;
    seen.add(digest);
    previous = digest;
  }
  return undefined;
}
