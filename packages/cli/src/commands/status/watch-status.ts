/** `witan status --watch`: the replicas now, and again whenever something about them changes. */
import { pause, type Client, type EndpointStatus } from '@witan/client';
import type { CommandContext } from '../../context.ts';

const POLL_INTERVAL_MS = 1_000;

/**
 * Shows the statuses, and then each change, until the command is interrupted.
 *
 * @param show prints statuses
 */
export async function watchStatuses(
  { signal }: Pick<CommandContext, 'signal'>,
  client: Pick<Client, 'getStatus'>,
  show: (answers: readonly EndpointStatus[]) => void,
): Promise<void> {
  let shown = '';
  for (;;) {
    const answers = await client.getStatus().catch((error: unknown) => {
      if (!signal.aborted) throw error;
      return [];
    });
    if (signal.aborted) return;
    const seen = JSON.stringify(answers.map(lastingPart));
    if (seen !== shown) show(answers);
    shown = seen;
    await pause(POLL_INTERVAL_MS, signal);
  }
}

/** The status without the counters that always increase in a healthy cluster. */
function lastingPart(answer: EndpointStatus): unknown {
  if (answer.kind === 'failed') return [answer.endpoint, answer.error.code];
  const { endpoint, slot, phase, explanation, epoch, term, role, leader, generation } =
    answer.status;
  const members = answer.status.members.map((one) => [one.slot, one.incarnation, one.voter]);
  return [endpoint, slot, phase, explanation, epoch, term, role, leader, generation, members];
}
