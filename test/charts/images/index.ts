/** Stand-ins for the charts' images, under the same names, with the layers of `prepare.sh`. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Layer } from '../../../scripts/images/layer.ts';
import { REGISTRY_URL, type Registry } from '../../kata/registry.ts';

/** An image. The test's registry serves it for every tag. */
export interface Image {
  /** With its registry. */
  readonly name: string;
  /** A layer of `prepare.sh`, or `node`. */
  readonly layer?: string;
  /** Files of this directory, by their paths in the image. */
  readonly files?: Readonly<Record<string, string>>;
  readonly entrypoint: readonly string[];
}

const REGISTRIES = ['docker.io', 'ghcr.io', 'quay.io', 'registry.example.com', 'localhost'];

/** Keeps the pod's default shape. Neither Debian nor conda-forge has the charts' reloaders. */
export function reloader(name: string): Image {
  return {
    name,
    files: { 'reloader.sh': 'reloader.sh', 'www/healthz': 'reloader.sh' },
    entrypoint: ['/reloader.sh'],
  };
}

function packedLayer(cache: string, name: string): Layer {
  const path = join(cache, 'charts', name);
  const diffId = `sha256:${readFileSync(`${path}.diff-id`, 'utf8').trim()}`;
  return { purpose: name, diffId, blob: readFileSync(`${path}.tar.gz`) };
}

/**
 * Adds images to the registry, and makes it the mirror from which `witan` reads them.
 *
 * @returns their references, with digests
 */
export async function serveImages(
  registry: Registry,
  cache: string,
  images: readonly Image[],
): Promise<readonly string[]> {
  process.env['WITAN_IMAGE_MIRROR'] = REGISTRIES.map((one) => `${one}=${REGISTRY_URL}`).join(',');
  process.env['WITAN_IMAGE_CACHE'] = process.env['WITAN_IMAGE_PROXY'] = 'none';
  const base = packedLayer(cache, 'base');
  const references: string[] = [];
  for (const { name, layer, files = {}, entrypoint } of images) {
    const own = Object.entries(files).map(([path, file]) => {
      return { path, mode: 0o755, content: readFileSync(join(import.meta.dirname, file)) };
    });
    const packed = layer === undefined || layer === 'node' ? [] : [packedLayer(cache, layer)];
    const layers = layer === 'node' ? registry.nodeLayers() : [base, ...packed];
    references.push(await registry.add(name, own, { entrypoint, layers }));
  }
  return references;
}
