/** The program of the container `witan-volumes`, which mounts the pod's encrypted volumes. */
import { InitializerError } from '../errors.ts';
import { EXIT_GAVE_UP, EXIT_OK, EXIT_REFUSED } from '../shared/exit-codes.ts';
import { podOrdinal } from '../shared/ordinal.ts';
import { ATTEMPT_MS, clientFor, type Pod } from '../shared/pod.ts';
import { loadInitdata, withPod, type Invocation } from '../shared/startup.ts';
import { VOLUME_DIRECTORIES } from '../shared/volumes/claims.ts';
import { requireDeviceMapper } from './device-mapper.ts';
import { runSidecar } from './sidecar.ts';

/** Runs until the pod stops or loses a volume. @returns the exit code */
export async function run(invocation: Invocation): Promise<number> {
  await requireDeviceMapper();
  // The sidecar does not mount the output volume, so it records its cluster with its own state.
  const settings = { ...invocation.settings, outputDirectory: VOLUME_DIRECTORIES.state };
  return await withPod({ ...invocation, settings }, await loadInitdata(invocation), async (pod) => {
    if (settings.renew === 'no') return await keepVolumes(pod);
    // Nothing is renewed, but the renewer's sockets serve the files that are already written.
    const { openAnnouncer } = await import('../renewer/announcer.ts');
    const { TokenSource } = await import('../shared/tokens/source.ts');
    const announcer = await openAnnouncer(invocation.settings, new TokenSource(pod), pod.stderr);
    try {
      return await keepVolumes(pod);
    } finally {
      await announcer.close();
    }
  });
}

async function keepVolumes(pod: Pod): Promise<number> {
  const { settings, initdata, signal } = pod;
  const { workload, volumes } = initdata;
  if (volumes === undefined) {
    const fields = { path: 'volumes', expected: "the pod's encrypted volumes", found: 'nothing' };
    throw new InitializerError('INITIALIZER_INITDATA_INVALID', { fields });
  }
  const outcome = await runSidecar({
    workload,
    volumes,
    directories: VOLUME_DIRECTORIES,
    signal,
    ordinal: volumes.ordinals ? podOrdinal(pod.env) : 0,
    checkMs: settings.checkMs,
    timeoutMs: settings.once ? 0 : settings.timeoutMs,
    log: (line) => pod.stderr(`witan-initializer: ${line}\n`),
    withCoordinator: async (stop, use, timeoutMs = ATTEMPT_MS) => {
      await use(await clientFor({ ...pod, signal: stop }, timeoutMs));
    },
  });
  return { stopped: EXIT_OK, 'gave-up': EXIT_GAVE_UP, refused: EXIT_REFUSED }[outcome];
}
