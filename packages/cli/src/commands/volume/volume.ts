/** `witan volume list`, `accept`, `reset` and `erase`. */
import type { VolumeStatus } from '@witan/client';
import {
  hasOrdinal,
  volumeChangeOfText,
  volumeNameOfText,
  volumeNameText,
  type ValidatedManifest,
  type VolumeChange,
  type VolumeName,
} from '@witan/manifest';
import { volumeChange } from '../../approvals/change.ts';
import { collect, reportGiven, sendEach, type CollectOptions } from '../../approvals/one-by-one.ts';
import { noteClocks } from '../../checks/clocks.ts';
import type { CommandContext } from '../../context.ts';
import { missingOption, wrongOption } from '../../errors.ts';
import { table, type Output } from '../../output/printer.ts';
import { unknownName } from '../../unknown-name.ts';
import { withClient, type TrustOptions } from '../../trust/trust.ts';

export interface VolumeListOptions extends TrustOptions {
  readonly workload?: string;
}

export interface VolumeChangeOptions extends TrustOptions, CollectOptions {
  readonly counter?: string;
  readonly id?: string;
}

const NEXT_STEPS: Readonly<Record<VolumeChange['action'], string>> = {
  accept: 'Start the pod with the restored disk.',
  reset: 'Delete the claim and the pod, so that the next pod gets a blank disk.',
  erase:
    "Copies of the disk and old Coordinator disks still contain the wrapped key; see 'Erase a " +
    "volume' in docs/operate/volume-operations.md.",
};

/** @throws CliError, ClientError */
export async function volumeList(
  context: CommandContext,
  options: VolumeListOptions,
): Promise<void> {
  const { volumes, mark } = await withClient(context, options, async (client) => {
    await client.getDeployment();
    return await client.listVolumes(options.workload);
  });
  const isWide = context.printer.format === 'wide';
  const head = [
    'VOLUME',
    'STATE',
    'SIZE',
    'COUNTER',
    'CONFIRMED',
    'NOTE',
    ...(isWide ? ['ID'] : []),
  ];
  const rows = volumes.map((volume) => [...rowOf(volume), ...(isWide ? [volume.id ?? '-'] : [])]);
  context.printer.result<'VolumeList'>(
    { ok: true, clusterId: mark.clusterId, volumes: volumes.map(volumeToJson) },
    volumes.length === 0 ? 'No pod has used an encrypted volume.\n' : table([head, ...rows]),
  );
}

function rowOf(volume: VolumeStatus): readonly string[] {
  const { state, sizeBytes, counter, confirmedAtMs, accepted, listed } = volume;
  const notes = [
    ...(accepted === undefined ? [] : [`waits for id ${accepted.id} counter ${accepted.counter}`]),
    ...(state === 'reset' ? ['waits for a blank disk'] : []),
    ...(state === 'unknown' ? ['waits for accept or reset'] : []),
    ...(listed ? [] : ['not in the manifest']),
  ];
  return [
    volumeNameText(volume),
    state,
    sizeBytes === 0 ? '-' : `${(sizeBytes / 2 ** 30).toFixed(1)} GiB`,
    String(counter),
    confirmedAtMs === undefined ? '-' : new Date(confirmedAtMs).toISOString(),
    notes.join('; '),
  ];
}

function volumeToJson(volume: VolumeStatus): Output['VolumeList']['volumes'][number] {
  return { name: volumeNameText(volume), ...volume };
}

/** @throws CliError CLI_USAGE, CLI_VOLUME_UNKNOWN, and owner key errors; ClientError */
export async function changeVolume(
  context: CommandContext,
  action: VolumeChange['action'],
  text: string,
  options: VolumeChangeOptions,
): Promise<void> {
  const name = volumeNameOfText(text);
  if (name === undefined) {
    throw wrongOption({ option: 'VOLUME', expected: 'WORKLOAD/NAME/ORDINAL', found: text });
  }
  await withClient(context, options, async (client) => {
    const deployment = await client.getDeployment();
    const { volumes, mark } = await client.listVolumes();
    const manifest = deployment.kind === 'settled' ? deployment.manifest : undefined;
    const record = volumes.find((one) => volumeNameText(one) === text);
    if (manifest === undefined || (record === undefined && !isListed(manifest, name))) {
      const message = 'the cluster has no volume with this name';
      const known = volumes.map(volumeNameText);
      throw unknownName('CLI_VOLUME_UNKNOWN', message, { found: text, known });
    }
    noteClocks(context, mark.timeMs);
    const asked = action === 'accept' ? acceptanceOf(name, record, options) : { ...name, action };
    const { clusterId, epoch, transitionHash: previousTransition } = mark;
    const place = { clusterId, previousTransition, number: record?.changes ?? 0 };
    const change = volumeChange({ ...place, epoch }, asked);
    context.printer.note(change.note);
    const collected = await collect(context, options, manifest, change);
    if (collected.kind === 'prepared') return;
    const { approvals, names: approvedBy } = collected;
    if (collected.kind === 'one-by-one') {
      reportGiven(context, approvedBy, change, await sendEach(client, change, approvals));
      return;
    }
    await client.changeVolume({ ...place, change: asked, approvals });
    context.printer.result<'VolumeAccept'>(
      { ok: true, clusterId, ...change.json, inEffect: true, approvedBy },
      `${change.done}. Approved by ${approvedBy.join(', ')}.\n${NEXT_STEPS[action]}\n`,
    );
  });
}

function isListed({ workloads }: ValidatedManifest, name: VolumeName): boolean {
  const workload = workloads.get(name.workload);
  return (
    workload?.encryptedVolumes.includes(name.volume) === true && hasOrdinal(workload, name.ordinal)
  );
}

/** @throws CliError CLI_USAGE */
function acceptanceOf(
  name: VolumeName,
  record: VolumeStatus | undefined,
  { id = record?.id, counter = '' }: VolumeChangeOptions,
): VolumeChange {
  if (id === undefined) {
    const expected = "the volume ID in the pod's log, because the cluster has none";
    throw missingOption({ option: '--id', expected });
  }
  const change = volumeChangeOfText(`accept ${volumeNameText(name)} id ${id} counter ${counter}`);
  if (change !== undefined) return change;
  const expected = '32 lowercase hex digits, and a positive integer';
  throw wrongOption({ option: '--id, --counter', expected, found: `${id}, ${counter}` });
}
