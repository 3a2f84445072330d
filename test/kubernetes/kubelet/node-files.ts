/** What a node needs for recording: a wrapper around runc, and small images that start anything. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ownConfig } from '../../../packages/kubernetes/test/support/guest.ts';
import type { ImageConfigs } from '../../../packages/kubernetes/testing/host/types.ts';
import { digestOf, layerCache, makeLayer } from '../../../scripts/images/layer.ts';
import { writeArchive, writeLayout, type Image } from '../../../scripts/images/layout.ts';
import type { TarEntry } from '../../../scripts/images/tar.ts';

export const INITIALIZER_IMAGE = 'localhost/kubelet-test/initializer:1';

/** The images of the generated pods. */
export const IMAGES: ImageConfigs = {
  'localhost/kubelet-test/bare:1': { Cmd: ['/app'] },
  'localhost/kubelet-test/full:1': {
    Entrypoint: ['/app', '$(A)'],
    Cmd: ['serve', '$$'],
    Env: ['PATH=/bin', 'A=image', 'B=$(A)', 'CACHE_PORT=6379', 'EMPTY=', 'C=x=y', 'C=z'],
    User: '1000:2000',
    WorkingDir: '/srv',
  },
  'localhost/kubelet-test/volume:1': {
    Entrypoint: ['/app'],
    Env: ['TERM=vt100', 'HOSTNAME=0.0.0.0', 'HOME=/srv', 'KUBERNETES_PORT=1'],
    User: '1000',
    Volumes: { '/data': {}, '/var/lib/app/': {} },
  },
  'localhost/kubelet-test/root-group:1': {
    Entrypoint: ['/app', '', 'a b'],
    Env: ['PATH=', 'a.b=$$', 'X_A=é'],
    User: '1001:0',
    Volumes: { '/tmp': {}, '/mnt/a': {} },
  },
  'localhost/kubelet-test/empty-entrypoint:1': {
    Entrypoint: [''],
    Cmd: ['/app'],
    WorkingDir: '/srv/',
  },
};

const SHELL = '#!/bin/busybox sh\n';
const WAIT = "trap 'exit 0' TERM; /bin/busybox sleep 3600 & wait\n";
const PROGRAMS = {
  app: `[ -z "$EXIT" ] || exit 0\n${WAIT}`,
  probe: '',
  launcher: 'until [ "$1" = -- ] || [ "$1" = --from-image ]; do shift; done; shift; exec "$@"\n',
  // Stands in for the directory copier, the initializer and the renewer.
  'usr/local/bin/node':
    '[ "$1" != -e ] || exit 0\n' +
    '[ -n "$WITAN_RENEW" ] || { ' +
    'for name in launch discard-output check-hosts check-hosts-discard-output; ' +
    'do /bin/busybox cp /launcher /witan/.$name; done; ' +
    `exec /bin/busybox mkdir /witan/.started; }\n${WAIT}`,
};

/** Writes `images.tar`. @param busybox path of a statically linked BusyBox */
export async function writeImages(directory: string, busybox: string): Promise<void> {
  const entries: TarEntry[] = Object.entries(PROGRAMS).map(([path, text]) => {
    return { path, mode: 0o755, content: Buffer.from(SHELL + text) };
  });
  entries.push({ path: 'bin/busybox', mode: 0o755, content: await readFile(busybox) });
  const layer = await makeLayer('programs', entries, layerCache(join(directory, 'layers')));
  const all = { ...IMAGES, [INITIALIZER_IMAGE]: ownConfig('initializer') };
  const images = Object.entries(all).map(([reference, settings]): Image => {
    const rootfs = { type: 'layers', diff_ids: [layer.diffId] };
    const config = json({ architecture: 'amd64', os: 'linux', config: settings, rootfs });
    const manifest = json({
      schemaVersion: 2,
      config: descriptor('config.v1+json', config),
      layers: [descriptor('layer.v1.tar+gzip', layer.blob)],
    });
    const [name = '', tag = ''] = reference.split(':');
    const blobs = [manifest, config, layer.blob];
    return { name, tag, manifest: descriptor('manifest.v1+json', manifest), blobs };
  });
  await writeLayout(join(directory, 'layout'), images);
  await writeArchive(join(directory, 'images.tar'), join(directory, 'layout'));
}

function json(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}

function descriptor(type: string, blob: Uint8Array): Image['manifest'] {
  const mediaType = `application/vnd.oci.image.${type}`;
  return { mediaType, digest: digestOf(blob), size: blob.length };
}

/** Writes `recording-runc`, which copies each container's and each exec's OCI specification. */
export async function writeRecorder(directory: string, runc: string): Promise<void> {
  const script = `#!/bin/sh
for argument; do
  case $previous in --bundle) bundle=$argument ;; --process) process=$argument ;; esac
  previous=$argument
done
[ -z "$bundle" ] || cp "$bundle/config.json" '${directory}'/requests/"$previous".create
[ -z "$process" ] || cp "$process" '${directory}'/requests/"$previous".exec.$$
exec '${runc}' "$@"
`;
  await writeFile(join(directory, 'recording-runc'), script, { mode: 0o755 });
}
