/** Progress messages shown while a cluster does not respond. */
import { createClient, pause, type ClientOptions, type EndpointStatus } from '@witan/client';
import { reasonOf } from './attempt-notes.ts';

/** Timeout of the status request to each replica, in milliseconds. */
const POLL_INTERVAL_MS = 5_000;
/** A request through the API server normally takes longer than a direct one. */
const TUNNEL_GRACE_MS = 3_000;

/**
 * Reports that the command is waiting, then prints each replica's status.
 * @param options options of the waiting client
 * @param ended aborts when the response arrives, which stops the output
 * @param tunnels resolves when the tunnels are open; undefined if the command has none
 */
export async function tellOutage(
  note: (text: string) => void,
  options: ClientOptions & { readonly timeoutMs: number },
  ended: AbortSignal,
  tunnels?: Promise<unknown>,
): Promise<void> {
  if (tunnels !== undefined) {
    await tunnels;
    await pause(TUNNEL_GRACE_MS, ended);
    if (ended.aborted) return;
  }
  const { onEvent: _silent, ...same } = options;
  const seconds = Math.round(options.timeoutMs / 1000);
  note(`No response yet from ${options.endpoints.join(', ')}; waiting for up to ${seconds} s.\n`);
  const client = createClient({ ...same, timeoutMs: POLL_INTERVAL_MS, signal: ended });
  try {
    const answers = await client.getStatus();
    if (!ended.aborted) note(answers.map(describe).join(''));
  } finally {
    client.close();
  }
}

function describe(answer: EndpointStatus): string {
  if (answer.kind === 'ok') {
    const { slot, endpoint, phase, explanation } = answer.status;
    return `  ${slot} at ${endpoint} runs (${phase}): ${explanation}\n`;
  }
  return `  ${answer.endpoint} is unreachable: ${reasonOf(answer.error)}\n`;
}
