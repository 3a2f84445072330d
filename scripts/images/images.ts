/** The images of this project: which program each one has, and what they share. */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DERIVE_KEY } from '../../packages/coordinator/src/gen/derive-key.ts';
import { DERIVE_KEY_PATH } from '../../packages/coordinator/src/sealing/snp-device.ts';
import { packagesOf } from './base-lock.ts';
import { USER_HOME, USER_ID, type Base } from './base.ts';
import { bundledPackages } from './bundled.ts';
import { makeLayer, type Layer, type LayerCache } from './layer.ts';
import { assembleImage, writeArchive, writeLayout, type Image } from './layout.ts';
import { ImageProblem } from './problem.ts';
import { PACKAGE_HOME, PROGRAMS_HOME, readProgram, refuseSimulated } from './programs.ts';
import { SBOM_PATH, sbomOf } from './sbom.ts';
import type { TarEntry } from './tar.ts';

interface ImageKind {
  /** In `programs.json`. */
  readonly program: string;
  readonly title: string;
  /** Runs on real hardware, so must not know the simulated TEE (I11). */
  readonly isProduction: boolean;
  /** Includes the layer with Debian's programs. */
  readonly hasTools?: boolean;
}

const KINDS = {
  coordinator: {
    program: 'coordinator',
    title: 'Witan Coordinator',
    isProduction: true,
  },
  initializer: {
    program: 'initializer',
    title: 'Witan initializer',
    hasTools: true,
    isProduction: true,
  },
  'simulated-coordinator': {
    program: 'simulated-coordinator',
    title: 'Witan Coordinator on a simulated TEE, which protects nothing',
    isProduction: false,
  },
  'simulated-initializer': {
    program: 'simulated-initializer',
    title: 'Witan initializer on a simulated TEE, which protects nothing',
    hasTools: true,
    isProduction: false,
  },
  // The last one: it holds the digests of those above.
  cli: {
    program: 'witan',
    title: 'Witan command line',
    isProduction: false,
  },
} as const satisfies Readonly<Record<string, ImageKind>>;

/** `images.json`: what deployments pin. */
export interface ImageList {
  /** Version of Node in every image. */
  readonly node: string;
  readonly images: Readonly<Record<string, { readonly name: string; readonly digest: string }>>;
}

/** An image with its compressed size in bytes. */
export interface MadeImage {
  readonly name: string;
  readonly digest: string;
  readonly bytes: number;
}

const REGISTRY = 'localhost/witan';
const IMAGE_BYTES_MAX = 60_000_000;
/** The command line starts here, and keeps here what it has seen of clusters. */
const CLI_HOME: TarEntry = { path: USER_HOME, mode: 0o700, owner: USER_ID };
/** In the image, because a Coordinator has nowhere to write an executable. */
const KEY_PROGRAM: TarEntry = {
  path: DERIVE_KEY_PATH.slice(1),
  mode: 0o755,
  content: Buffer.from(DERIVE_KEY, 'base64'),
};
/** `witan quickstart` deploys it. */
const EXAMPLE = 'deploy/examples/shop.yaml';

/** Where images come from and go to. */
export interface ImageSources {
  /** The repository. */
  readonly root: string;
  /** Has the programs, and gets `images`, `witan-images.tar`, `images.json` and `sbom`. */
  readonly dist: string;
  readonly base: Base;
  readonly layers: LayerCache;
}

/** Makes all images from what `npm run build` wrote. */
export async function makeImages(sources: ImageSources): Promise<readonly MadeImage[]> {
  const { dist, base, layers } = sources;
  const shared = [
    await makeLayer("Debian's libraries for Node", base.libraries, layers),
    await makeLayer(`Node ${base.lock.node.version}`, base.node, layers),
  ];
  const tools = await makeLayer("Debian's tools", base.tools, layers);
  const images: Image[] = [];
  const sboms: [string, string][] = [];
  const made: MadeImage[] = [];
  let list: ImageList = { node: `v${base.lock.node.version}`, images: {} };
  for (const [key, kind] of Object.entries(KINDS)) {
    const { image, sbom } = await makeImage({ ...sources, shared, tools, list }, key, kind);
    const { name, manifest, blobs } = image;
    const { digest } = manifest;
    images.push(image);
    sboms.push([`${key}.cdx.json`, sbom]);
    made.push({ name, digest, bytes: sizeOf(name, blobs) });
    list = { ...list, images: { ...list.images, [key]: { name, digest } } };
  }
  await layers.prune();
  await writeLayout(join(dist, 'images'), images);
  await writeArchive(join(dist, 'witan-images.tar'), join(dist, 'images'));
  await mkdir(join(dist, 'sbom'), { recursive: true });
  for (const [name, text] of sboms) await writeFile(join(dist, 'sbom', name), text);
  await writeFile(join(dist, 'images.json'), listText(list));
  return made;
}

interface Ingredients extends ImageSources {
  readonly shared: readonly Layer[];
  readonly tools: Layer;
  /** Images made before this one. */
  readonly list: ImageList;
}

async function makeImage(
  from: Ingredients,
  key: string,
  kind: ImageKind,
): Promise<{ readonly image: Image; readonly sbom: string }> {
  const { root, dist, base } = from;
  const program = await readProgram(dist, kind.program);
  if (kind.isProduction) refuseSimulated(key, program);
  const { version, license } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8')) as {
    readonly version: string;
    readonly license: string;
  };
  const bundled = await bundledPackages(root, program.files);
  const name = `${REGISTRY}/${key}`;
  const { hasTools = false } = kind;
  const packages = hasTools ? base.lock.debian.packages : packagesOf(base.lock, 'libraries');
  const lock = { ...base.lock, debian: { ...base.lock.debian, packages } };
  const sbom = sbomOf({ name: `witan/${key}`, version, licence: license }, lock, bundled);
  const files: readonly TarEntry[] = [
    ...program.files,
    ...bundled.flatMap(({ licenceFiles }) => licenceFiles),
    { path: SBOM_PATH, mode: 0o644, content: Buffer.from(sbom) },
    await ownFile(root, 'LICENSE', 'usr/share/doc/witan/LICENSE'),
    ...(key.endsWith('coordinator') ? [KEY_PROGRAM] : []),
    ...(key === 'cli' ? [CLI_HOME, imageListEntry(from.list), await ownFile(root, EXAMPLE)] : []),
  ];
  const image = assembleImage(name, version, {
    title: kind.title,
    version,
    licence: license,
    user: `${USER_ID}:${USER_ID}`,
    path: '/usr/local/bin:/usr/bin:/bin',
    directory: key === 'cli' ? `/${USER_HOME}` : '/',
    entrypoint: ['/usr/local/bin/node', program.entry],
    layers: [
      ...from.shared,
      ...(hasTools ? [from.tools] : []),
      await makeLayer(kind.title, files, from.layers),
    ],
  });
  return { image, sbom };
}

/** A file of the repository. */
async function ownFile(
  root: string,
  file: string,
  path = `${PACKAGE_HOME}/${file}`,
): Promise<TarEntry> {
  return { path, mode: 0o644, content: await readFile(join(root, file)) };
}

function imageListEntry(list: ImageList): TarEntry {
  return {
    path: `${PROGRAMS_HOME}/images.json`,
    mode: 0o644,
    content: Buffer.from(listText(list)),
  };
}

function listText(list: ImageList): string {
  return `${JSON.stringify(list, undefined, 2)}\n`;
}

function sizeOf(name: string, blobs: readonly Uint8Array[]): number {
  const bytes = blobs.reduce((sum, blob) => sum + blob.length, 0);
  if (bytes <= IMAGE_BYTES_MAX) return bytes;
  throw new ImageProblem('IMAGE_TOO_LARGE', {
    what: `image ${name}`,
    found: `${bytes} bytes, compressed`,
    expected: `at most ${IMAGE_BYTES_MAX}`,
    next: 'see in dist/programs.json which files its program has',
  });
}
