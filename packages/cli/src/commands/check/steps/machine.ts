/** The step `machine`: compares the guest with the launch that reference values will describe. */
import { MIB } from '@witan/kubernetes';
import { namesPolicyFile } from '../../../kata/closed-guest.ts';
import { splitParameters } from '../../../kata/command-line.ts';
import { writeNodeFiles } from '../../../kata/drop-in.ts';
import type { Probes } from '../probes.ts';
import { Failure } from '../report.ts';
import { readProbes, type GuestPod } from './guest.ts';

const CLOCKS_APART_MS = 5 * 60_000;
/** The guest's kernel keeps the rest. */
const USABLE_MEMORY = 0.7;
const FREE_MIB_MIN = 16;
/** More than any kernel accepts. */
const LINE_CHARS_MAX = 8192;

export async function checkMachine(probes: Probes, pods: readonly GuestPod[]): Promise<void> {
  const { report } = probes;
  await readProbes(probes, pods, 'machine', async (pod, fields) => {
    const { node, size, createdMs } = pod;
    const number = (name: string): number => fields.field(name).integer(0, Number.MAX_SAFE_INTEGER);
    const mebibytes = (name: string): number => Math.floor(number(name) / MIB);
    const [vcpus, timeMs] = [number('vcpus'), number('timeMs')];
    const [memory, free] = [mebibytes('memoryBytes'), mebibytes('freeBytes')];
    await checkCommandLine(probes, pod, fields.field('commandLine').string());
    const sizing = 'pass the node’s Kata settings with --drop-in, and remove any LimitRange';
    if (vcpus !== size.vcpus || memory > size.memoryMiB) {
      const text = `the guest has ${vcpus} vCPUs and ${memory} MiB; expected ${size.name}`;
      throw new Failure(node.name, text, sizing);
    }
    const apartMs = Math.max(createdMs - timeMs, timeMs - Date.now());
    if (apartMs > CLOCKS_APART_MS) {
      const side = timeMs < createdMs ? 'behind' : 'ahead of';
      const minutes = Math.round(apartMs / 60_000);
      const text = `the guest’s clock is ${minutes} minutes ${side} this machine’s`;
      throw new Failure(node.name, text, 'synchronize the clocks of the node and this machine');
    }
    const kernel = `Linux ${fields.field('kernel').string()} with the expected command line`;
    report.pass(
      node.name,
      `${size.name}: ${kernel}, ${memory} MiB usable, ${free} MiB free for images`,
    );
    if (memory < size.memoryMiB * USABLE_MEMORY)
      report.warn(
        node.name,
        `the guest has much less memory than ${size.memoryMiB} MiB; ${sizing}`,
      );
    if (free < FREE_MIB_MIN) report.warn(node.name, 'the guest has no room for another image');
  });
}

async function checkCommandLine(
  { plan }: Probes,
  { node, size }: GuestPod,
  line: string,
): Promise<void> {
  const { guest, lineOf, options } = plan;
  const expected = splitParameters(lineOf(size.vcpus));
  // The firmware adds this word.
  const found = splitParameters(line.slice(0, LINE_CHARS_MAX)).filter(
    (word) => word !== 'initrd=initrd',
  );
  if (found.join(' ') === expected.join(' ')) return;
  const { dropIn, kataDeployValues } = await writeNodeFiles(guest, options.out, options);
  const withHelm = kataDeployValues
    ? `pass ${kataDeployValues} to kata-deploy’s Helm chart, or `
    : '';
  const install = `${withHelm}copy ${dropIn} into the class’s config.d directory on each node`;
  const added = found.filter((word) => !expected.includes(word)).join(' ');
  const missing = expected.filter((word) => !found.includes(word)).join(' ');
  const isOpen = !namesPolicyFile(found.join(' '));
  const lacks = isOpen ? 'the parameters that close the guest' : missing;
  const differences = [added && `adds ${added}`, lacks && `lacks ${lacks}`].filter(Boolean);
  if (differences.length === 0) {
    const fix = 'use the node’s release of Kata, or pass the node’s journal with --command-line';
    throw new Failure(node.name, 'the kernel command line has its words in another order', fix);
  }
  // The drop-in replaces the node's own parameters, so those must be known first.
  const first =
    'use the node’s release of Kata, and pass its settings with --drop-in; after that run, ';
  const fix = isOpen && added === '' ? install : first + install;
  throw new Failure(node.name, `the kernel command line ${differences.join(', and ')}`, fix);
}
