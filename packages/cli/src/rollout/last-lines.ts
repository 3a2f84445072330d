/** After a failed rollout, shows the end of the encrypted log of each container that blocks it. */
import { CodedError, describeError } from '@witan/core';
import { initdataOf, type KubeObject } from '../kubernetes/objects.ts';
import { blockingContainer, hasRun } from '../kubernetes/pod-status.ts';
import { LogDecoder } from '../logs/decoder.ts';
import { hostnameOf, readPodLog } from '../logs/pod-log.ts';
import { logSettingsIn } from '../protections/log-readers.ts';
import { trustedRoots } from '../logs/roots.ts';
import type { Emit } from '../logs/stream.ts';
import { lineText, noteText } from '../logs/text.ts';
import { openSigners } from '../owner-keys/signer.ts';
import type { Session } from './session.ts';

const LINES_MAX = 10;
const LINE_CHARS_MAX = 1000;

/**
 * Its own failure is only a warning.
 *
 * @param objects those of the rollout
 */
export async function showLastLines(
  session: Session,
  objects: readonly KubeObject[],
): Promise<void> {
  const { steps } = session;
  const logged = objects.filter((one) => logSettingsIn(initdataOf(one)).containers.length > 0);
  if (logged.length === 0 || steps.context.signal.aborted) return;
  const digests = new Set(logged.map((one) => initdataOf(one)?.digest));
  try {
    for (const pod of await steps.pods(logged.map(({ metadata }) => metadata.namespace))) {
      const [container, initdata] = [blockingContainer(pod), initdataOf(pod)];
      if (container === undefined || !hasRun(container)) continue;
      if (!logSettingsIn(initdata).containers.includes(container.name)) continue;
      // The pods of one workload usually fail for the same reason.
      if (digests.delete(initdata?.digest)) await showContainer(session, pod, container.name);
    }
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    steps.noteOnce(`Warning: cannot read the encrypted logs: ${describeError(error)}`);
  }
}

async function showContainer(session: Session, pod: KubeObject, container: string): Promise<void> {
  const { steps, workspace } = session;
  const { context } = steps;
  const { name, namespace } = pod.metadata;
  steps.show('witan', ['logs', name, '--namespace', namespace, '--container', container]);
  // The host chooses which lines these are, and may be able to read the log of a pipeline.
  if (context.ask === undefined && session.showsLogs !== true)
    return steps.noteOnce('Without a terminal, that command runs only with --show-logs.');
  const access = {
    hostname: hostnameOf(pod),
    keys: (await openSigners(context, session.keys)).flatMap(({ privateKey }) => privateKey ?? []),
    isTrusted: await trustedRoots(context, workspace.cluster),
    workload: String(initdataOf(pod)?.settings['workload']),
  };
  const [lines, findings]: [string[], string[]] = [[], []];
  const emit: Emit = (event) => {
    if (!('container' in event)) findings.push(noteText(event));
    else if (event.container !== container) return;
    else if (event.kind !== 'line') lines.push(noteText(event));
    else lines.push(`| ${lineText(event).slice(0, LINE_CHARS_MAX)}\n`);
    for (const list of [lines, findings]) if (list.length > LINES_MAX) list.shift();
  };
  await readPodLog(steps, pod, { decoder: new LogDecoder(access, emit), emit, follows: false });
  context.printer.note([...lines, ...findings].join(''));
}
