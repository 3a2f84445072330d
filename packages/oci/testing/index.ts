/**
 * Images of a few files, made for tests in every form that builders write. Layers are packed by the
 * system's own tar.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { linkSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as zlib from 'node:zlib';

/** A file's text, or where a link leads. */
export type TestFile = string | { readonly link: string } | { readonly same: string };

/** Files by path. Whiteouts are files whose names begin with `.wh.`. */
export type TestFiles = Readonly<Record<string, TestFile>>;

/** How a layer is packed. */
export interface LayerForm {
  readonly tar?: 'gnu' | 'pax' | 'ustar';
  readonly compression?: 'gzip' | 'zstd' | 'none';
  /** Options for tar in front of the names. */
  readonly options?: readonly string[];
}

/** An image, an index or both: what a registry or layout has to hold. */
export interface TestImage {
  readonly digest: string;
  readonly mediaType: string;
  readonly manifest: Uint8Array;
  /** By digest, the manifest among them. */
  readonly blobs: ReadonlyMap<string, Uint8Array>;
}

/** What an image is made of. */
export interface ImagePlan {
  /** The part `config` of the configuration. */
  readonly config?: Readonly<Record<string, unknown>>;
  readonly layers?: readonly Uint8Array[];
  readonly docker?: boolean;
  readonly os?: string;
  readonly architecture?: string;
}

const OCI = 'application/vnd.oci.image';
const DOCKER = 'application/vnd.docker';

export function digestOf(bytes: Uint8Array): string {
  return `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
}

/** Packs files in the order in which they are named. */
export function makeLayer(files: TestFiles, form: LayerForm = {}): Uint8Array {
  const { tar = 'gnu', compression = 'gzip', options = [] } = form;
  const directory = mkdtempSync(join(tmpdir(), 'witan-layer-'));
  try {
    for (const [path, file] of Object.entries(files)) {
      const place = join(directory, path);
      mkdirSync(dirname(place), { recursive: true });
      if (typeof file === 'string') writeFileSync(place, file);
      else if ('link' in file) symlinkSync(file.link, place);
      else linkSync(join(directory, file.same), place);
    }
    const argv = ['-c', `--format=${tar}`, '--owner=0', '--group=0', '--mtime=@0', ...options];
    const names = Object.keys(files);
    const bytes = execFileSync('tar', [...argv, '-C', directory, '--', ...names], {
      maxBuffer: 1024 ** 3,
    });
    if (compression === 'none') return bytes;
    return compression === 'gzip' ? zlib.gzipSync(bytes) : zlib.zstdCompressSync(bytes);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

export function makeImage(plan: ImagePlan = {}): TestImage {
  const { config = {}, layers = [], docker = false, os = 'linux', architecture = 'amd64' } = plan;
  const document = json({ os, architecture, config, rootfs: { type: 'layers', diff_ids: [] } });
  const configType = docker ? `${DOCKER}.container.image.v1+json` : `${OCI}.config.v1+json`;
  const layerType = docker ? `${DOCKER}.image.rootfs.diff.tar.gzip` : `${OCI}.layer.v1.tar+gzip`;
  const type = docker ? `${DOCKER}.distribution.manifest.v2+json` : `${OCI}.manifest.v1+json`;
  const manifest = {
    schemaVersion: 2,
    mediaType: type,
    config: descriptor(configType, document),
    layers: layers.map((layer) => descriptor(layerType, layer)),
  };
  return imageOf(type, manifest, [document, ...layers]);
}

/** An index of images by their platform, such as `linux/arm64`. */
export function makeIndex(images: Readonly<Record<string, TestImage>>, docker = false): TestImage {
  const manifests = Object.entries(images).map(([platform, image]) => {
    const [os, architecture, variant] = platform.split('/');
    return {
      ...descriptor(image.mediaType, image.manifest),
      platform: { os, architecture, variant },
    };
  });
  const type = docker ? `${DOCKER}.distribution.manifest.list.v2+json` : `${OCI}.index.v1+json`;
  const blobs = Object.values(images).flatMap((image) => [...image.blobs.values()]);
  return imageOf(type, { schemaVersion: 2, mediaType: type, manifests }, blobs);
}

/** Writes an OCI layout with annotations for each image. */
export function writeTestLayout(
  directory: string,
  images: readonly (readonly [TestImage, Readonly<Record<string, string>>])[],
): void {
  const home = join(directory, 'blobs/sha256');
  mkdirSync(home, { recursive: true });
  for (const [{ blobs }] of images) {
    for (const [digest, blob] of blobs) writeFileSync(join(home, digest.slice(7)), blob);
  }
  const manifests = images.map(([image, annotations]) => ({
    ...descriptor(image.mediaType, image.manifest),
    annotations,
  }));
  writeFileSync(join(directory, 'oci-layout'), json({ imageLayoutVersion: '1.0.0' }));
  writeFileSync(join(directory, 'index.json'), json({ schemaVersion: 2, manifests }));
}

function imageOf(
  mediaType: string,
  content: Readonly<Record<string, unknown>>,
  blobs: readonly Uint8Array[],
): TestImage {
  const manifest = json(content);
  const all = new Map([manifest, ...blobs].map((blob) => [digestOf(blob), blob]));
  return { digest: digestOf(manifest), mediaType, manifest, blobs: all };
}

function descriptor(mediaType: string, blob: Uint8Array): Readonly<Record<string, unknown>> {
  return { mediaType, digest: digestOf(blob), size: blob.byteLength };
}

function json(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}
