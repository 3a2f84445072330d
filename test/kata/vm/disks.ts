/** The disks of a virtual machine. Root and extension have the layout of Kata's images. */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { guestLayer } from '../guest-root.ts';
import { atMostOnce, type Rig } from '../rig.ts';

/** A disk with a file system in its first partition, and the hash tree in its second. */
export interface VerityImage {
  readonly path: string;
  /** In the form of Kata's `kernel_verity_params`. */
  readonly parameters: string;
}

/** The files that boot a guest. */
export interface BootFiles {
  readonly kernel: string;
  readonly initramfs: string;
  readonly root: VerityImage;
  readonly extension: VerityImage;
}

/** Where the first partition starts. */
const PARTITION_OFFSET = 1024 * 1024;
/** Kata's images lack these too, and they take long under emulation. */
const MASKED_UNITS = [
  'systemd-journald.service',
  'systemd-journald.socket',
  'systemd-journald-dev-log.socket',
  'systemd-journal-flush.service',
  'systemd-journal-catalog-update.service',
  'systemd-sysusers.service',
  'systemd-random-seed.service',
  'systemd-tmpfiles-setup.service',
  'systemd-tmpfiles-setup-dev.service',
  'systemd-tmpfiles-setup-dev-early.service',
  'systemd-update-done.service',
  'kmod-static-nodes.service',
  'modprobe@.service',
];

/** Runs a script in a mount namespace of its own, and returns its output. */
function shell(script: string, ...args: readonly string[]): string {
  const command = ['--mount', 'bash', '-euo', 'pipefail', '-c', script, 'bash', ...args];
  return execFileSync('unshare', command, { encoding: 'utf8' });
}

/** Turns the file system `path` into a partitioned disk. */
function addHashTree(path: string): VerityImage {
  const report = shell(
    `mv "$1" "$1.data"
    veritysetup format --no-superblock "$1.data" "$1.hash"
    truncate -s %1M "$1.data" "$1.hash"
    truncate -s ${PARTITION_OFFSET} "$1"
    cat "$1.data" "$1.hash" >>"$1"
    sectors=$(($(stat -c %s "$1.data") / 512))
    printf '2048,%d\\n%d,+\\n' $sectors $((2048 + sectors)) |
      sfdisk --quiet --wipe-partitions never "$1" 2>/dev/null
    rm "$1.data" "$1.hash"`,
    path,
  );
  const field = (name: string): string =>
    new RegExp(`^${name}:\\s+(\\w+)`, 'm').exec(report)?.[1] ?? '';
  const parameters =
    `root_hash=${field('Root hash')},salt=${field('Salt')},data_blocks=${field('Data blocks')},` +
    'data_block_size=4096,hash_block_size=4096';
  return { path, parameters };
}

function rootImage(rig: Rig, path: string): VerityImage {
  const layer = join(rig.directory, 'vm/layer');
  const units = join(layer, 'etc/systemd/system');
  cpSync(join(import.meta.dirname, 'agent.conf'), join(units, 'kata-agent.service.d/vm.conf'));
  for (const unit of MASKED_UNITS) symlinkSync('/dev/null', join(units, unit));
  for (const name of ['images', 'usr/local/bin']) mkdirSync(join(layer, name), { recursive: true });
  const init = 'agent-as-init.sh';
  cpSync(join(import.meta.dirname, init), join(layer, 'usr/local/bin', init));
  // Outside dm-verity, where an emulated processor would have to hash it.
  symlinkSync('/images/node', join(layer, 'usr/local/bin/node'));
  // A release without these scripts cannot mount extensions.
  const scripts = join(rig.release.directory, 'usr/libexec');
  if (existsSync(scripts)) cpSync(scripts, join(layer, 'usr/libexec'), { recursive: true });
  const layers = [layer, guestLayer(rig), join(rig.cache, 'vm/guest'), join(rig.cache, 'root')];
  shell(
    `mkdir "$1.files"
    mount -t overlay -o "lowerdir=$2" overlay "$1.files"
    for path in usr/share/{doc,locale,man} var/{cache,lib/apt}; do
      mount -t tmpfs tmpfs "$1.files/$path"
    done
    ${makeFileSystem('"$1.files"', '"$1"')}`,
    path,
    layers.join(':'),
  );
  return addHashTree(path);
}

function makeFileSystem(files: string, image: string): string {
  const size = `$(($(du -sm ${files} | cut -f1) * 5 / 4 + 32))M`;
  return `mkfs.ext4 -q -b 4096 -i 8192 -O ^has_journal -d ${files} ${image} ${size}`;
}

/** Holds the stand-ins for the guest components, as the real extension holds those. */
function extensionImage(rig: Rig, path: string): VerityImage {
  const files = `${path}.files`;
  for (const name of ['usr/local/bin', 'pause_bundle']) {
    cpSync(join(guestLayer(rig), name), join(files, name), { recursive: true });
  }
  const manifest = 'components.toml';
  cpSync(join(import.meta.dirname, manifest), join(files, 'etc/kata-extensions', manifest));
  shell('mkfs.erofs --quiet "$1" "$2"', path, files);
  return addHashTree(path);
}

/** Where the classes' configurations expect the files of a release. */
export function shareDirectory({ directory }: Rig): string {
  return join(directory, 'vm/release/opt/kata/share');
}

/** Builds the images when the first scenario needs them. */
export const bootFiles: (rig: Rig) => BootFiles = atMostOnce((rig) => {
  const share = shareDirectory(rig);
  mkdirSync(share, { recursive: true });
  const initramfs = join(share, 'initramfs');
  shell(
    `(cd "$2" && find . | cpio --quiet -o -H newc) >"$1"
    echo init | cpio --quiet -o -H newc -D "$3" >>"$1"`,
    initramfs,
    join(rig.cache, 'vm/initramfs'),
    import.meta.dirname,
  );
  return {
    kernel: join(rig.cache, 'vm/kernel'),
    initramfs,
    root: rootImage(rig, join(share, 'root-confidential.img')),
    extension: extensionImage(rig, join(share, 'extension.img')),
  };
});

let packedLayers: string | undefined;

/** A disk with Node and the registry's unpacked layers. It is rebuilt if there are new layers. */
export function layersDisk({ directory }: Rig): string {
  const [layers, path] = [join(directory, 'layers'), join(directory, 'vm/layers.img')];
  mkdirSync(layers, { recursive: true });
  writeFileSync(join(layers, 'node'), '');
  const names = readdirSync(layers).join();
  if (names === packedLayers) return path;
  packedLayers = names;
  // Running guests keep the old file.
  rmSync(path, { force: true });
  const script = `mount --bind "$3" "$2/node"; ${makeFileSystem('"$2"', '"$1"')}`;
  shell(script, path, layers, process.execPath);
  return path;
}
