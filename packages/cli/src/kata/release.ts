/** Reads the configuration and boot files of one runtime class from an unpacked Kata release. */
import { readdir, realpath } from 'node:fs/promises';
import { dirname, join, sep } from 'node:path';
import { decodeText, exists } from '../files.ts';
import { readBounded } from '../bounded-input.ts';
import { unsafe } from './safety.ts';
import { HYPERVISOR, invalidKata, isBefore, Table } from './settings.ts';
import type { KataConfiguration, KataRuntime } from './settings.ts';
import { mergeToml, parseToml, type TomlTable } from './toml.ts';

/** Options that say which files to read. */
export interface ReleaseOptions {
  readonly runtimeClass: string;
  readonly config?: string;
  readonly dropIn?: readonly string[];
  readonly kataVersion?: string;
}

/** Everything that a guest of one runtime class is launched with. */
export interface KataGuest extends KataConfiguration {
  readonly tee: 'snp' | 'tdx';
  readonly firmware: Uint8Array;
  readonly kernel: Uint8Array;
  readonly initrd: Uint8Array | undefined;
  /** The files that were read, as pairs of role and path. */
  readonly files: readonly (readonly [string, string])[];
}

const MIB: number = 1024 * 1024;
const TEXT_BYTES_MAX: number = MIB;
const BOOT_BYTES_MAX: number = 1024 * MIB;
const DROP_INS_MAX = 64;
const DEFAULTS = 'share/defaults/kata-containers';
const SNP_POLICY_DEBUG = 2 ** 19;

/** @throws CliError CLI_KATA_INVALID, CLI_KATA_UNSAFE, CLI_FILE_UNREADABLE */
export async function readKataGuest(
  directory: string,
  options: ReleaseOptions,
): Promise<KataGuest> {
  const root = await releaseRoot(directory);
  const main = options.config ?? (await configurationPath(root, options.runtimeClass));
  const dropIns = [...(await dropInsOf(main)), ...(options.dropIn ?? [])];
  let document = await readToml(main);
  for (const path of dropIns) document = mergeToml(document, await readToml(path));
  const version = await versionOf(root, options.kataVersion);
  const configuration = { runtime: runtimeOf(document), version, document };
  requireSupported(configuration);
  const hypervisor = Table.of(configuration, HYPERVISOR);
  const tee = teeOf(hypervisor);
  const files: (readonly [string, string])[] = [
    ['configuration', main],
    ...dropIns.map((path) => ['drop-in', path] as const),
  ];
  const read = async (what: string): Promise<Uint8Array> => {
    const path = await fileOfRelease(root, what, hypervisor.text(what));
    files.push([what, path]);
    return await readBounded({ path, what }, BOOT_BYTES_MAX);
  };
  const [firmware, kernel] = [await read('firmware'), await read('kernel')];
  const initrd = hypervisor.text('initrd') === '' ? undefined : await read('initrd');
  return { ...configuration, tee, firmware, kernel, initrd, files };
}

/** The archive unpacks to opt/kata; either directory may be named. */
async function releaseRoot(directory: string): Promise<string> {
  for (const root of [join(directory, 'opt/kata'), directory]) {
    if (await exists(join(root, DEFAULTS))) return root;
  }
  throw invalidKata(directory, `an unpacked Kata release with opt/kata/${DEFAULTS}`, 'none');
}

/** kata-deploy moves each configuration into a directory of its own, with its drop-ins. */
async function configurationPath(root: string, runtimeClass: string): Promise<string> {
  const shim = runtimeClass.replace(/^kata-/, '');
  const directories = [join(root, DEFAULTS, 'runtime-rs'), join(root, DEFAULTS)];
  for (const base of directories.flatMap((one) => [join(one, 'runtimes', shim), one])) {
    const path = join(base, `configuration-${shim}.toml`);
    if (await exists(path)) return path;
  }
  const classes = (await Promise.all(directories.map(namesIn)))
    .flat()
    .flatMap((name) => /^configuration-(.*(?:snp|tdx).*)\.toml$/.exec(name)?.[1] ?? [])
    .map((name) => `kata-${name}`);
  const expected = `${classes.join(', ') || 'a class of this release'}, or --config`;
  throw invalidKata('--runtime-class', expected, runtimeClass);
}

/** Kata reads every file there, whatever its extension, in the order of the names. */
async function dropInsOf(main: string): Promise<readonly string[]> {
  const directory = join(dirname(main), 'config.d');
  const names = await namesIn(directory);
  if (names.length <= DROP_INS_MAX) return names.map((name) => join(directory, name));
  throw invalidKata(directory, `at most ${DROP_INS_MAX} files`, String(names.length));
}

async function namesIn(directory: string): Promise<readonly string[]> {
  if (!(await exists(directory))) return [];
  const names = await readdir(directory).catch(() => {
    throw invalidKata(directory, 'a directory that can be read');
  });
  return names.toSorted();
}

/** A text file of at most 1 MiB. @throws CliError CLI_FILE_UNREADABLE */
export async function readShortText(path: string, what: string): Promise<string> {
  return decodeText(await readBounded({ path, what }, TEXT_BYTES_MAX), path, what);
}

async function readToml(path: string): Promise<TomlTable> {
  return parseToml(await readShortText(path, 'Kata configuration'), path);
}

async function versionOf(root: string, given: string | undefined): Promise<string> {
  const path = join(root, 'VERSION');
  const hasFile = given === undefined && (await exists(path));
  const text = given ?? (hasFile ? (await readShortText(path, 'Kata version')).trim() : '');
  if (/^\d{1,3}\.\d{1,3}\.\d[\w.+-]{0,60}$/.test(text)) return text;
  const expected = 'a version such as 4.1.0, here or in --kata-version';
  throw invalidKata(given === undefined ? path : '--kata-version', expected, text.slice(0, 40));
}

/** Only runtime-rs names its hypervisor in the table `runtime`. */
function runtimeOf(document: TomlTable): KataRuntime {
  const name = new Table(document.get('runtime'), 'runtime').text('hypervisor_name');
  if (name === '') return 'go';
  if (name === 'qemu') return 'runtime-rs';
  throw invalidKata('runtime.hypervisor_name', 'qemu', name);
}

/** The Go runtime got `kernel_verity_params` in 3.27; runtime-rs rewrote initdata before 3.31. */
function requireSupported({ runtime, version }: KataConfiguration): void {
  const minor = runtime === 'go' ? 27 : 31;
  if (isBefore(version, 3, minor)) throw invalidKata('VERSION', `3.${minor} or later`, version);
}

function teeOf(hypervisor: Table): KataGuest['tee'] {
  if (!hypervisor.flag('confidential_guest')) {
    throw unsafe(`confidential_guest = true in [${HYPERVISOR}]`, 'an ordinary virtual machine');
  }
  if (!hypervisor.flag('sev_snp_guest')) return 'tdx';
  if ((hypervisor.number('snp_guest_policy') & SNP_POLICY_DEBUG) === 0) return 'snp';
  throw unsafe('an snp_guest_policy without DEBUG (bit 19)', 'one with it');
}

/** Never follows a path or a link out of the release, to a file of this machine's own Kata. */
async function fileOfRelease(root: string, key: string, installed: string): Promise<string> {
  const below = /\/(share\/.+)$/.exec(installed)?.[1];
  const path = join(root, below ?? '');
  const real = below === undefined ? '' : await realpath(path).catch(() => '');
  if (real.startsWith((await realpath(root)) + sep)) return path;
  const expected = `a file below ${join(root, 'share')}`;
  throw invalidKata(`${HYPERVISOR}.${key}`, expected, installed === '' ? 'none' : installed);
}
