/** Pins the images of confidential pods, and loads the configurations that guest policies need. */
import { utf8, CodedError } from '@witan/core';
import {
  ImageLock,
  imagesForLauncher,
  imagesOfDeployment,
  imageUses,
  isPinned,
  knownImages,
  KubernetesError,
  PLACEHOLDER_IMAGE,
  withImages,
  withPlaceholder,
  type HeldKeys,
  type Images,
  type KnownImages,
  type Report,
  type Source,
} from '@witan/kubernetes';
import {
  askRegistries,
  ImageError,
  imageReaderFrom,
  type ImageConfiguration,
  type ImageReader,
  type WantedImage,
} from '@witan/oci';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { exists, readText } from '../files.ts';
import { loopbackWarnings } from '../kata/guest-pull.ts';
import {
  developmentRootsIn,
  type ReferenceValuesFile,
} from '../reference-values/reference-values-file.ts';
import type { OutputFile } from './outputs.ts';

/** Options about images that are not Witan's. */
export interface ImageSourceOptions {
  /** JSON with the configuration of each image by its reference; else registries are asked. */
  readonly imageConfigurations?: string;
  /** False: pods get no policy that their guests enforce. */
  readonly policy: boolean;
  /** Default: `witan.lock`. */
  readonly lock?: string;
  /** Looks up every tag in its registry, whatever the lock file has. */
  readonly resolveTags?: boolean;
  /** The digest that the application has for each tag. It stays until `resolveTags`. */
  readonly pinnedTags?: ReadonlyMap<string, string>;
  readonly initializerImage?: string | undefined;
  readonly namespace?: string;
}

interface PinOptions extends ImageSourceOptions {
  /** Held Secrets that are not in the files. */
  readonly externalSecrets?: readonly HeldKeys[];
  readonly logReaders?: readonly string[] | undefined;
}

/** A deployment with its images. */
export interface PinnedDeployment {
  readonly sources: readonly Source[];
  /** Undefined if the pods get no policy. */
  readonly images: Images | undefined;
  /** Without a policy: the images whose entrypoints the launcher has to run. */
  readonly entrypoints?: Images;
  /** With its digest, if it had a tag that was resolved. */
  readonly initializerImage: string | undefined;
  /** The digest of each tag that was pinned. */
  readonly tags: ReadonlyMap<string, string>;
  /** The lock file, if it has to be written. */
  readonly lock: readonly OutputFile[];
  /** About images that a real guest cannot pull, or unpacks differently. */
  readonly warnings: readonly string[];
}

const LOCK_FILE = 'witan.lock';
const ALTERNATIVES =
  'or give --image-configurations FILE; only --no-policy generates pods without a policy, ' +
  'in which the host can run any program';
const FOR_ENTRYPOINT =
  'or give --image-configurations FILE, or set the command of the container: ' +
  'the launcher for held variables and encrypted logs has to know which program to run';

/** The places where images are looked up. */
interface Lookup {
  readonly lock: ImageLock;
  readonly known: KnownImages | undefined;
  /** Created on first use, so that unused settings cannot fail. */
  readonly reader: () => Promise<ImageReader>;
  readonly report: Report;
  /** Whether the pods may run on real hardware. */
  readonly isReal: boolean;
}

/**
 * An image that cannot be pinned or read is reported: only an owner's option takes the policy from
 * a pod for real hardware (I13). Pods get no policy with `--no-policy`, and on simulated hardware
 * without `--image-configurations`.
 *
 * @throws CliError, KubernetesError for a lock or configurations file that cannot be read
 */
export async function pinImages(
  { env }: CommandContext,
  given: readonly Source[],
  options: PinOptions,
  values: ReferenceValuesFile,
  report: Report,
): Promise<PinnedDeployment> {
  const { imageConfigurations: file, lock: path = LOCK_FILE, resolveTags = false } = options;
  const text = (await exists(path)) ? await readText(path, 'lock file') : undefined;
  const lock = text === undefined ? new ImageLock() : ImageLock.parse(text, path);
  const before = lock.toString();
  const known = options.policy ? await readKnown(file) : undefined;
  // One entry for real hardware is enough to need a policy: all entries share the pod.
  const isReal = values.workloads.some(({ fields }) => developmentRootsIn(fields).length === 0);
  const usesRegistries = options.policy && known === undefined && isReal;
  let reader: Promise<ImageReader> | undefined;
  const openReader = (): Promise<ImageReader> => (reader ??= imageReaderFrom({}, env));
  const lookup = { lock, known, report, reader: openReader, isReal };
  // Development images are often loaded into the nodes by tag, and are in no registry.
  const keepsTags = values.simulated !== undefined && !resolveTags && options.lock === undefined;
  const own = options.initializerImage;
  const uses = imageUses(given);
  const references = [
    ...uses.map(({ reference }) => reference),
    ...(own === undefined ? [] : [own]),
  ];
  const kept = keptTags(references, lookup, options);
  const open = keepsTags ? [] : references.filter((reference) => !kept.has(reference));
  const answers = new Map([...kept, ...(await pinTags(open, lookup, resolveTags, usesRegistries))]);
  const tags = new Map(
    [...answers].filter((one): one is [string, string] => typeof one[1] === 'string'),
  );
  const pinnedAs = (reference: string, place: string): string => {
    if (!answers.has(reference)) return reference;
    const answer = answers.get(reference);
    if (typeof answer === 'string') return `${reference}@${answer}`;
    const fields = { path: place, expected: 'name@sha256:<64 hex digits>', found: reference };
    report(new KubernetesError('KUBERNETES_IMAGE_NOT_PINNED', fields, answer));
    return PLACEHOLDER_IMAGE;
  };
  const tagged = uses.filter(({ reference }) => answers.has(reference));
  const pinned = withImages(
    given,
    tagged.map((use) => ({ ...use, reference: pinnedAs(use.reference, use.path) })),
  );
  const initializerImage = own && pinnedAs(own, 'initializer image');
  const configured =
    usesRegistries || known !== undefined
      ? await readConfigurations(pinned, lookup)
      : await readEntrypoints(pinned, options, lookup);
  const isKept = text !== undefined || options.lock !== undefined || lock.hasTags;
  const after = lock.toString();
  return {
    ...configured,
    initializerImage,
    tags,
    lock: isKept && after !== before ? [{ path, bytes: utf8(after) }] : [],
    warnings: isReal ? guestWarnings(references, own, values, configured.images) : [],
  };
}

/** @param own the initializer's image */
function guestWarnings(
  references: readonly string[],
  own: string | undefined,
  { network }: ReferenceValuesFile,
  images: Images = new Map(),
): readonly string[] {
  const others = references.filter((reference) => reference !== own);
  return [
    ...loopbackWarnings(own === undefined ? [] : [own], network),
    ...loopbackWarnings(others, network, 'use a registry that pods reach with HTTPS'),
    ...[...images].flatMap(([name, { warnings = [] }]) =>
      warnings.map((text) => `${name}: ${text}`),
    ),
  ];
}

/**
 * @param mayAsk whether tags that no file lists are looked up in registries
 * @returns for each tag, its digest, or why the lookup failed if there was one
 */
async function pinTags(
  references: readonly string[],
  { lock, known, reader }: Lookup,
  isRefresh: boolean,
  mayAsk: boolean,
): Promise<ReadonlyMap<string, string | CodedError | undefined>> {
  const tags = [...new Set(references)].filter((reference) => !isPinned(reference));
  const listed = (tag: string): string | undefined =>
    isRefresh ? undefined : (known?.digestOfTag(tag) ?? lock.digestOfTag(tag));
  const open = isRefresh || mayAsk ? tags.filter((tag) => listed(tag) === undefined) : [];
  const wanted = open.map((reference) => ({ reference, isUserWanted: false }));
  const answers = await askRegistries(wanted, async ({ reference }) => {
    const [, digest = ''] = (await (await reader()).resolve(reference)).split('@');
    lock.setTag(reference, digest);
    return digest;
  });
  return new Map(tags.map((tag) => [tag, listed(tag) ?? answers.get(tag)]));
}

/**
 * The tags that keep the application's digest, so that no registry chooses the code (I13).
 *
 * @throws CliError CLI_TAG_MOVED
 */
function keptTags(
  references: readonly string[],
  { lock, known }: Lookup,
  {
    pinnedTags,
    resolveTags,
    imageConfigurations = '',
    lock: lockPath = LOCK_FILE,
  }: ImageSourceOptions,
): ReadonlyMap<string, string> {
  const kept = new Map<string, string>();
  for (const image of resolveTags === true ? [] : references) {
    const expected = pinnedTags?.get(image);
    if (expected === undefined) continue;
    const configured = known?.digestOfTag(image);
    const found = configured ?? lock.digestOfTag(image) ?? expected;
    if (found !== expected) {
      const path = configured === undefined ? lockPath : imageConfigurations;
      throw new CliError('CLI_TAG_MOVED', { fields: { image, path, expected, found } });
    }
    kept.set(image, expected);
  }
  return kept;
}

/** Replaces an unreadable image with a placeholder, so that the rest of its pod is checked. */
async function readConfigurations(
  sources: readonly Source[],
  lookup: Lookup,
): Promise<Pick<PinnedDeployment, 'sources' | 'images'>> {
  const wanted = imagesOfDeployment(sources).filter((one) => one.reference !== PLACEHOLDER_IMAGE);
  const images = new Map<string, ImageConfiguration>();
  for (const one of lookup.known === undefined ? wanted : []) {
    const locked = lookup.lock.configurationOf(one);
    if (locked !== undefined) images.set(one.reference, locked);
  }
  const missing = wanted.filter(({ reference }) => !images.has(reference));
  const answers = await askRegistries(missing, (one) => readConfiguration(one, lookup));
  return withAnswers(sources, images, answers, lookup, ALTERNATIVES);
}

function withAnswers(
  sources: readonly Source[],
  images: Map<string, ImageConfiguration>,
  answers: ReadonlyMap<string, ImageConfiguration | CodedError>,
  lookup: Lookup,
  advice: string,
): { readonly sources: readonly Source[]; readonly images: Images } {
  const failed = imageUses(sources).flatMap((use) => {
    const answer = use.isContainer ? answers.get(use.reference) : undefined;
    if (answer instanceof CodedError) {
      const isUnread = answer instanceof ImageError && answer.code !== 'IMAGE_UNUSABLE_IN_GUEST';
      lookup.report(isUnread ? answer.advising(advice) : answer, use.path);
      return { ...use, reference: PLACEHOLDER_IMAGE };
    }
    if (answer !== undefined) images.set(use.reference, answer);
    return [];
  });
  return { sources: withImages(sources, failed), images: withPlaceholder(images) };
}

/** A container without a command needs its image's to use the launcher, on any hardware. */
async function readEntrypoints(
  sources: readonly Source[],
  { namespace = 'default', imageConfigurations, externalSecrets, logReaders }: PinOptions,
  lookup: Lookup,
): Promise<Pick<PinnedDeployment, 'sources' | 'images' | 'entrypoints'>> {
  const references = imagesForLauncher(
    sources,
    namespace,
    externalSecrets,
    logReaders !== undefined,
  );
  if (references.length === 0) return { sources, images: undefined };
  const known = await readKnown(imageConfigurations);
  const wanted = references
    .filter((reference) => reference !== PLACEHOLDER_IMAGE)
    .map((reference) => ({ reference, isUserWanted: false }));
  const answers = await askRegistries(wanted, async (one) => {
    const reference = known ? one.reference : await (await lookup.reader()).resolve(one.reference);
    const locked = known ? undefined : lookup.lock.configurationOf({ ...one, reference });
    return locked ?? (await readConfiguration({ ...one, reference }, { ...lookup, known }));
  });
  const { images, ...rest } = withAnswers(sources, new Map(), answers, lookup, FOR_ENTRYPOINT);
  return { ...rest, images: undefined, entrypoints: images };
}

async function readKnown(file: string | undefined): Promise<KnownImages | undefined> {
  if (file === undefined) return undefined;
  return knownImages(await readText(file, 'image configurations'), file);
}

async function readConfiguration(
  wanted: WantedImage,
  { lock, known, reader, isReal }: Lookup,
): Promise<ImageConfiguration> {
  const { reference, isUserWanted } = wanted;
  if (known !== undefined) {
    const image = await known(reference);
    // Copying evaluates the user, which fails if it is a name.
    return isUserWanted ? { ...image } : image;
  }
  const { read, sizeOf, checkForGuest } = await reader();
  const found = await read(reference, isUserWanted ? undefined : 0);
  const warnings = isReal ? checkForGuest(reference) : [];
  const image = { ...found, bytes: sizeOf(reference), ...(warnings.length > 0 && { warnings }) };
  lock.setConfiguration(wanted, image);
  return image;
}
