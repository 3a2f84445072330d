/** `npm run bench -- volumes`: an encrypted volume beside LUKS2 with integrity, in one machine. */
import { parseArgs } from 'node:util';
import type { Machine } from './machine.ts';
import { Pod } from './pod.ts';
import { assertExit, blankDisk, boot, MIB } from './scenario.ts';
import { startSession, WRAPPER_USAGE, wrapperOf } from './session.ts';

const USAGE = `Usage: npm run bench -- volumes [OPTION]...

Compares an encrypted volume with ext4 on cryptsetup's LUKS2 with --integrity hmac-sha256. Prints
medians, and exits with code 1 if a target is missed. Needs runc, cryptsetup and e2fsprogs.

${WRAPPER_USAGE}
  --rounds N         repetitions of each measurement (default: 5)
  --mib N            MiB to write and read sequentially in each round, at most 999 (default: 256)
`;

const GIB = 1024 * MIB;
/** At this size, cryptsetup chooses the same journal size as Witan has. */
const DISK_BYTES = 2 * GIB;
const LARGE_BYTES = 100 * GIB;
const SYNC_WRITES = 100;
/** Transfers are short and vary more than reopening does, so they are repeated more often. */
const TRANSFERS_PER_ROUND = 3;
const KEY = '--key-file /etc/passwd';
const LUKS = `witan-bench-${process.pid}`;

const { values } = parseArgs({
  options: {
    wrapper: { type: 'string' },
    rounds: { type: 'string', default: '5' },
    mib: { type: 'string', default: '256' },
    help: { type: 'boolean', default: false },
  },
});
if (values.help || ![values.rounds, values.mib].every((text) => /^[1-9]\d{0,2}$/.test(text))) {
  process.stdout.write(USAGE);
  process.exit(values.help ? 0 : 2);
}
const [rounds, mib] = [Number(values.rounds), Number(values.mib)];
const context = { wrapper: wrapperOf(values.wrapper), deployment: await startSession(false) };
const samples = new Map<string, number[]>();

function record(name: string, value: number): void {
  samples.set(name, [...(samples.get(name) ?? []), value]);
}

function median(all: readonly number[] = []): number {
  return all.toSorted((one, other) => one - other)[Math.floor(all.length / 2)] ?? Number.NaN;
}

/** Compares samples that were taken back to back, so that a change of load affects both. */
function medianRatio(key: string): number {
  const [own = [], luks = []] = ['witan', 'luks'].map((name) => samples.get(`${name} ${key}`));
  return median(own.map((value, index) => value / (luks[index] ?? Number.NaN)));
}

async function seconds(machine: Machine, command: string): Promise<number> {
  const times = await machine.run(`from=$EPOCHREALTIME; ${command} && echo $from $EPOCHREALTIME`);
  const [from = 0, to = 0] = times.split(' ').map(Number);
  return to - from;
}

/** Time between the last changes of two files of a pod. */
async function between(machine: Machine, pod: Pod, ...files: readonly string[]): Promise<number> {
  const paths = files.map((file) => `${pod.directory}/${file}`).join(' ');
  const [from = 0, to = 0] = (await machine.run(`stat -c %.6Y ${paths}`)).split('\n').map(Number);
  return to - from;
}

/** Skips the wipe and the key derivation's cost, as services with random keys do. */
async function formatLuks(machine: Machine, device: string): Promise<void> {
  const zero = `dd if=/dev/zero of=/dev/mapper/${LUKS} bs=1M oflag=direct,seek_bytes status=none`;
  await machine.run(
    `(set -e; cryptsetup luksFormat -q --type luks2 --integrity hmac-sha256 --integrity-no-wipe \
      --sector-size 4096 --pbkdf pbkdf2 --pbkdf-force-iterations 1000 ${KEY} ${device}
    cryptsetup open ${KEY} ${device} ${LUKS}
    for group in 0 1 3 5 7 9; do ${zero} count=1 seek=$((group << 27)); done
    ${zero} count=1 seek=$(($(blockdev --getsize64 /dev/mapper/${LUKS}) - (1 << 20)))
    mke2fs -q -t ext4 -b 4096 -i 65536 -E nodiscard,lazy_itable_init=0 /dev/mapper/${LUKS}
    mkdir luks; mount -t ext4 /dev/mapper/${LUKS} luks)`,
  );
}

async function transfers(
  machine: Machine,
  name: string,
  path: string,
  disk: string,
): Promise<void> {
  const write = async (what: string, bytes: number, options: string): Promise<void> => {
    await machine.run(`rm -f ${path}/file; sync -f ${path}`);
    const before = await machine.bytesWritten(disk);
    const command = `dd if=/dev/zero of=${path}/file ${options} status=none`;
    record(`${name} ${what}`, bytes / MIB / (await seconds(machine, command)));
    record(`${name} ${what} bytes`, ((await machine.bytesWritten(disk)) - before) / bytes);
  };
  await write('sync', SYNC_WRITES * 8192, `bs=8k count=${SYNC_WRITES} oflag=dsync`);
  await write('write', mib * MIB, `bs=1M count=${mib} conv=fsync`);
  await machine.run(`dd if=${path}/file iflag=nocache count=0 status=none`);
  const read = `dd if=${path}/file of=/dev/null bs=1M status=none`;
  record(`${name} read`, mib / (await seconds(machine, read)));
}

async function measure(machine: Machine): Promise<void> {
  const [own = '', luks = '', large = ''] = machine.devices;
  let pod = await Pod.create(machine, context.deployment, 0);
  await pod.mount();
  await formatLuks(machine, luks);
  const both = [['witan', pod.data, own] as const, ['luks', 'luks', luks] as const];
  for (let round = 0; round < rounds * TRANSFERS_PER_ROUND; round += 1) {
    for (const [name, path, disk] of round % 2 === 0 ? both : both.toReversed()) {
      await transfers(machine, name, path, disk);
    }
  }
  for (let round = 0; round < rounds; round += 1) {
    await pod.stop('sidecar', 'KILL');
    await pod.remove();
    await machine.run(`umount luks && cryptsetup close ${LUKS}`);
    pod = await Pod.create(machine, context.deployment, 0);
    await pod.mount();
    record('witan open', await between(machine, pod, 'sidecar/config.json', 'state/ready'));
    // One run of the initializer stands for the attestation that would fetch the LUKS key.
    assertExit(await pod.runInitializer(), 0, 'certificate');
    const attest = await between(machine, pod, 'initializer/config.json', 'initializer.code');
    const open = `cryptsetup open ${KEY} ${luks} ${LUKS} && mount -t ext4 /dev/mapper/${LUKS} luks`;
    record('luks open', attest + (await seconds(machine, open)));
  }
  await machine.run(`umount luks && cryptsetup close ${LUKS}`);
  await (await Pod.create(machine, context.deployment, 1)).mount({ disk: 2 });
  await machine.run('sync');
  record('first use', (100 * (await machine.bytesWritten(large))) / LARGE_BYTES);
}

{
  await using machine = await boot(context, [
    await blankDisk(context, 'witan', DISK_BYTES),
    await blankDisk(context, 'luks', DISK_BYTES),
    await blankDisk(context, 'large', LARGE_BYTES),
  ]);
  console.log(await machine.run('uname -sr; cryptsetup --version | cut -d" " -f1,2'));
  await measure(machine);
}

const FIGURES = [
  ['write', 'Sequential write, MiB/s', 'at least', 0.9],
  ['read', 'Sequential read, MiB/s', 'at least', 0.9],
  ['sync', 'Synchronous 8 KiB writes, MiB/s', 'at least', 0.9],
  ['write bytes', 'Disk bytes per byte, sequential', 'at most', 1.05],
  ['sync bytes', 'Disk bytes per byte, synchronous', 'at most', 1.05],
  ['open', 'Reopen with attestation, seconds', 'at most', 1.15],
] as const;
const verdicts = FIGURES.map(([key, title, bound, target]) => {
  const ratio = medianRatio(key);
  const columns = ['witan', 'luks'].map((name) => {
    const all = samples.get(`${name} ${key}`) ?? [];
    const range = [Math.min(...all), Math.max(...all)].map((one) => one.toPrecision(3));
    return `${name} ${median(all).toPrecision(3)} (${range.join(' to ')})`;
  });
  const text = `${title}: ${columns.join(', ')}, ratio ${ratio.toFixed(2)}, ${bound} ${target}`;
  return { text, isMet: bound === 'at least' ? ratio >= target : ratio <= target };
});
const firstUse = median(samples.get('first use'));
verdicts.push({
  text: `First use of 100 GiB: writes ${firstUse.toFixed(2)} % of it, under 1 %`,
  isMet: firstUse < 1,
});
for (const { text, isMet } of verdicts) console.log(`${isMet ? 'met   ' : 'MISSED'}  ${text}`);
process.exit(verdicts.every(({ isMet }) => isMet) ? 0 : 1);
