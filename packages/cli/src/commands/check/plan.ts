/** What `witan check` expects of the nodes. All options are checked before the cluster is used. */
import { randomBytes } from 'node:crypto';
import { coordinatorDemand, limitsFor, machineSize } from '@witan/kubernetes';
import { FORMER_MEMORY } from '@witan/kubernetes/settings';
import type { MachineSize, NetworkSettings, Placement, PodDemand, Sizing } from '@witan/kubernetes';
import type { CommandContext } from '../../context.ts';
import { CliError, missingOption, wrongOption } from '../../errors.ts';
import { readImages } from '../../images-file.ts';
import { checkGuest } from '../../kata/closed-guest.ts';
import { loopbackWarnings } from '../../kata/guest-pull.ts';
import type { SnpHost } from '../../kata/registers.ts';
import { sizingOf } from '../../kata/settings.ts';
import { mergeNetwork, type NetworkOptions } from '../../reference-values/network.ts';
import { checkRuntimeClass } from '../../reference-values/runtime-class.ts';
import { checkedTemplate } from '../../reference-values/values-template.ts';
import {
  guestToMeasure,
  type GuestOptions,
  type Launched,
} from '../../reference-values/guest-to-measure.ts';
import { snpHostOf } from '../../evidence/launch-options.ts';
import {
  evaluationNumber,
  snpMinimums,
  type PlatformOptions,
} from '../../evidence/platform-values.ts';
import { readTrustRoots, warnOfRoots } from '../../evidence/trust-roots.ts';
import { gatherEndorsements } from '../../evidence/endorsement-paths.ts';
import { placementOf } from '../../installation/placement.ts';

/** Options as commander gives them. */
export interface CheckOptions
  extends
    GuestOptions,
    NetworkOptions,
    PlatformOptions,
    Partial<Parameters<typeof placementOf>[0]> {
  readonly registry?: string;
  readonly node?: readonly string[];
  readonly namespace?: string;
  readonly size?: readonly string[];
  readonly storageClass?: string;
  readonly volume: boolean;
  readonly useUpVolumes?: boolean;
  readonly allowOldTdxKernel?: boolean;
  readonly timeout: string;
  readonly out: string;
}

/** A machine size, and limits that give it. */
export interface Size extends MachineSize {
  /** Such as `2x3072`. */
  readonly name: string;
  readonly limits: PodDemand['limits'];
}

/** The inputs of all steps. */
export interface Plan extends Launched {
  readonly options: CheckOptions;
  readonly images: Readonly<Record<'initializer' | 'coordinator', string>>;
  readonly network: NetworkSettings;
  readonly placement: Placement;
  /** That of a Coordinator comes first. */
  readonly sizes: readonly [Size, ...Size[]];
  readonly host: SnpHost;
  /** Fingerprints of `--trust-root`. */
  readonly roots: readonly string[];
  readonly nonce: string;
}

const SIZES_MAX = 32;

/** @throws CliError */
export async function planOf(
  context: CommandContext,
  directory: string,
  options: CheckOptions,
): Promise<Plan> {
  const {
    namespace = 'default',
    toleration = [],
    nodeSelector = [],
    imagePullSecret = [],
  } = options;
  checkRuntimeClass(options.runtimeClass);
  if (!/^[a-z\d][a-z\d-]{0,62}$/.test(namespace))
    throw wrongOption({ option: '--namespace', expected: 'a DNS label', found: namespace });
  const network = (await mergeNetwork(options)) ?? {};
  const roots = await readTrustRoots(options.trustRoot ?? []);
  context.printer.note(warnOfRoots(roots));
  await gatherEndorsements(options.endorsements ?? []);
  const launched = await guestToMeasure(directory, options);
  const { guest, lineOf } = launched;
  if (!checkGuest(lineOf(1), guest.tee, guest.initrd !== undefined).isClosed) {
    const expected = 'a line from a node with Witan’s drop-in';
    throw wrongOption({ option: '--command-line', expected, found: 'that of an open guest' });
  }
  if (guest.tee === 'tdx') evaluationNumber(options, []);
  else if (options.minimumTcb !== undefined) {
    const measurement = ['00'.repeat(48)];
    checkedTemplate({ tee: 'snp', measurement, ...snpMinimums([], options) }, '--minimum-tcb');
  }
  return {
    ...launched,
    options,
    network,
    sizes: sizesOf(sizingOf(guest), guest.tee, options.size ?? []),
    images: await imagesOf(context, options, network),
    placement: placementOf({ toleration, nodeSelector, imagePullSecret }),
    host: snpHostOf(options),
    roots: roots.map(({ fingerprint }) => fingerprint),
    nonce: randomBytes(16).toString('hex'),
  };
}

async function imagesOf(
  { env }: CommandContext,
  { registry }: CheckOptions,
  network: NetworkSettings,
): Promise<Plan['images']> {
  const images = await readImages(env, registry);
  const [initializer, coordinator] = ['initializer', 'coordinator'].map(
    (name) => images?.get(name)?.reference,
  );
  if (initializer === undefined || coordinator === undefined) {
    const message =
      'the digests of the images are unknown; run npm run images, or set WITAN_IMAGES';
    throw new CliError('CLI_IMAGE_UNKNOWN', message);
  }
  if (loopbackWarnings([initializer], network).length === 0) return { initializer, coordinator };
  const fields = {
    option: '--registry',
    expected: 'a registry with Witan’s images that guests reach',
  };
  throw registry === undefined
    ? missingOption(fields)
    : wrongOption({ ...fields, found: registry });
}

/** On TDX, each size has its own RTMR0, so the default sizes are always included. */
function sizesOf(sizing: Sizing, tee: string, given: readonly string[]): Plan['sizes'] {
  const option = '--size';
  if (given.length > SIZES_MAX)
    throw wrongOption({ option, expected: `at most ${SIZES_MAX}`, found: String(given.length) });
  const sized = (limits: Size['limits']): Size => {
    const size = machineSize(sizing, limits);
    return { ...size, limits, name: `${size.vcpus}x${size.memoryMiB}` };
  };
  const others = given.map((text) => {
    const [, vcpus, memoryMiB] = (/^(\d{1,3})x(\d{1,8})$/.exec(text) ?? []).map(Number);
    const limits = vcpus && memoryMiB && limitsFor(sizing, { vcpus, memoryMiB });
    if (limits) return sized(limits);
    const expected = 'the vCPUs and MiB of a machine of this class, such as 3x4096';
    throw wrongOption({ option, expected, found: text.slice(0, 80) });
  });
  const always = [{ cpuMillis: 0, memoryBytes: 0 }, coordinatorDemand(FORMER_MEMORY).limits];
  if (tee === 'tdx') others.unshift(...always.map(sized));
  const first = sized(coordinatorDemand().limits);
  const byName = new Map(others.map((size) => [size.name, size]));
  byName.delete(first.name);
  return [first, ...byName.values()];
}
