/** `witan cluster members|can-stop|step-down`: requests to the leader, through any replica. */
import { pause, type MembersAnswer, type StopAnswer } from '@witan/client';
import type { CommandContext } from '../../context.ts';
import { CliError, wrongOption } from '../../errors.ts';
import { table, type Output } from '../../output/printer.ts';
import { nearestNames, unknownSlot } from '../../unknown-name.ts';
import { withClient, type TrustOptions } from '../../trust/trust.ts';

export interface CanStopOptions extends TrustOptions {
  readonly wait?: string;
  readonly release?: boolean;
}

export interface StepDownOptions extends TrustOptions {
  readonly ifLeader?: string;
}

const ASK_AGAIN_MS = 500;
const WAIT_SECONDS_MAX = 3600;

/** @throws CliError, ClientError */
export async function members(context: CommandContext, options: TrustOptions): Promise<void> {
  const answer = await withClient(context, options, (client) => client.getMembers());
  context.printer.result<'ClusterMembers'>(
    { ok: true, ...membersToJson(answer) },
    describeMembers(answer),
  );
}

/**
 * For preStop hooks: exits with code 0 if the slot can stop, and with a dedicated code if not.
 * @throws CliError CLI_STOP_UNSAFE, CLI_USAGE; ClientError
 */
export async function canStop(
  context: CommandContext,
  slot: string,
  options: CanStopOptions,
): Promise<void> {
  if (options.release === true) return stays(context, slot, options);
  const waitMs = waitMsOf(options);
  const answer = await withClient(context, options, async (client) => {
    const untilMs = performance.now() + waitMs;
    for (;;) {
      const given = await client.canStop(slot);
      const isFinal = given.safe || given.code === 'SLOT_UNKNOWN';
      if (isFinal || performance.now() >= untilMs) return given;
      context.printer.note(`${slot} may not stop yet: ${explain(given)}\n`);
      await pause(ASK_AGAIN_MS, context.signal);
    }
  });
  const { safe, code, needed, ready, missing, holder, reservedMs } = answer;
  const text = safe ? `${slot} may stop: ${explain(answer)}${reservation(answer)}\n` : '';
  const facts = { slot, code, needed, holder, reservedMs };
  context.printer.result<'ClusterCanStop'>({ ok: safe, safe, ...facts, ready, missing }, text);
  if (safe) return;
  const fields = { ...facts, ready: ready.join(','), missing: missing.join(',') };
  const nearest = code === 'SLOT_UNKNOWN' ? nearestNames(slot, [...ready, ...missing]) : [];
  throw new CliError('CLI_STOP_UNSAFE', explain(answer), { fields, nearest });
}

/** Releases a stop reservation. */
async function stays(
  context: CommandContext,
  slot: string,
  options: CanStopOptions,
): Promise<void> {
  const answer = await withClient(context, options, (client) => client.canStop(slot, true));
  const { code, ready, missing } = answer;
  if (code === 'SLOT_UNKNOWN') {
    const nearest = nearestNames(slot, [...ready, ...missing]);
    throw new CliError('CLI_STOP_UNSAFE', explain(answer), { fields: { slot, code }, nearest });
  }
  const text = `${slot} released its stop reservation.\n`;
  context.printer.result<'ClusterCanStop'>({ ok: true, slot, released: true }, text);
}

/** @throws CliError CLI_SLOT_UNKNOWN and others; ClientError */
export async function stepDown(context: CommandContext, options: StepDownOptions): Promise<void> {
  const { printer } = context;
  await withClient(context, options, async (client) => {
    const before = await client.getMembers();
    const leader = before.members.find(({ role }) => role === 'leader')?.slot ?? '';
    const known = [...before.slots, ...before.members.map(({ slot }) => slot)];
    if (options.ifLeader !== undefined && !known.includes(options.ifLeader)) {
      throw unknownSlot(options.ifLeader, known);
    }
    if (options.ifLeader !== undefined && options.ifLeader !== leader) {
      const { term } = before;
      const text = `${options.ifLeader} is not the leader; ${leader} is.\n`;
      printer.result<'ClusterStepDown'>(
        { ok: true, changed: false, from: '', to: leader, term },
        text,
      );
      return;
    }
    const { from, to, term } = await client.stepDown(before.term);
    const changed = to !== leader;
    const text = changed
      ? `${leader} stepped down; ${to} is the leader in term ${term}.\n`
      : `The leader had already changed: ${to} is the leader in term ${term}.\n`;
    printer.result<'ClusterStepDown'>(
      { ok: true, changed, from: from === '' ? leader : from, to, term },
      text,
    );
  });
}

function membersToJson(answer: MembersAnswer): Omit<Output['ClusterMembers'], 'ok'> {
  const taken = new Set(answer.members.map(({ slot }) => slot));
  return {
    clusterId: answer.clusterId,
    epoch: answer.epoch,
    term: answer.term,
    commitIndex: answer.commitIndex,
    slots: answer.slots,
    vacant: answer.slots.filter((slot) => !taken.has(slot)),
    changeUnderWay: answer.changeUnderWay,
    versionInUse: answer.versionInUse,
    slotChanges: answer.slotChanges.map((change) => ({ ...change })),
    members: answer.members.map((member) => ({ ...member })),
  };
}

function describeMembers(answer: MembersAnswer): string {
  const head = [
    'SLOT',
    'ROLE',
    'REACHABLE',
    'MATCH',
    'BEHIND',
    'VERSION',
    'ADDRESS',
    'INCARNATION',
  ];
  const taken = new Set(answer.members.map(({ slot }) => slot));
  const rows = answer.members.map((member) => [
    member.slot,
    `${member.role}${member.leaving ? ' (leaving)' : ''}`,
    member.reachable ? 'yes' : 'no',
    String(member.matchIndex),
    String(member.behind),
    String(member.version),
    member.address,
    `${member.incarnation.slice(0, 16)}…`,
  ]);
  const vacant = answer.slots.filter((slot) => !taken.has(slot)).map((slot) => [slot, 'vacant']);
  const { commitIndex, term, epoch, slots, versionInUse } = answer;
  const change = answer.changeUnderWay ? 'A membership change is in progress.\n' : '';
  const facts =
    `${slots.length} slots, term ${term}, epoch ${epoch}, commit ${commitIndex}, ` +
    `state version in use ${versionInUse}.\n`;
  const newest = answer.slotChanges.at(-1);
  const owners = newest?.approvedBy.map((owner) => `${owner.slice(0, 12)}…`).join(', ') ?? '';
  const changed =
    newest === undefined ? '' : `Slots changed ${newest.number} times, last by ${owners}.\n`;
  return `${table([head, ...rows, ...vacant])}${facts}${changed}${change}`;
}

/** Leaders that run an earlier version make no reservation. */
function reservation({ reservedMs }: StopAnswer): string {
  if (reservedMs === 0)
    return '; there is no reservation, so do not stop another replica meanwhile';
  return `; no other slot may for ${seconds(reservedMs)} s`;
}

const seconds = (ms: number): number => Math.ceil(ms / 1000);

function explain({ code, needed, ready, missing, holder, reservedMs }: StopAnswer): string {
  const those = ready.length === 0 ? 'none' : ready.join(', ');
  const counts = `${ready.length} of ${needed} voters needed for a quorum would remain (${those})`;
  switch (code) {
    case '':
      return counts;
    case 'SLOT_UNKNOWN':
      return 'the cluster has no slot of this name';
    case 'SWAP_UNDER_WAY':
      return 'a membership change is in progress';
    case 'STOP_RESERVED':
      return `${holder} holds the stop reservation for another ${seconds(reservedMs)} s`;
    default: {
      const lacking =
        missing.length === 0 ? '' : `; not reachable or behind: ${missing.join(', ')}`;
      return `only ${counts}${lacking}`;
    }
  }
}

/** How long to wait. @throws CliError CLI_USAGE */
export function waitMsOf(options: { readonly wait?: string }): number {
  const seconds = Number(options.wait ?? '0');
  if (seconds >= 0 && seconds <= WAIT_SECONDS_MAX) return seconds * 1000;
  const expected = `0 to ${WAIT_SECONDS_MAX} seconds`;
  const fields = { option: '--wait', expected, found: options.wait ?? '' };
  throw wrongOption(fields);
}
