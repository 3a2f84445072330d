/**
 * The program of the container `witan-renewer`: renews the pod's files, serves its local APIs, and
 * runs the mesh's proxy. With `--renew`, it first does the initializer's work.
 */
import { EXIT_GAVE_UP, EXIT_OK } from '../shared/exit-codes.ts';
import type { WrittenOutput } from '../shared/output.ts';
import { outputOf, type Pod } from '../shared/pod.ts';
import { retry } from '../shared/retry.ts';
import type { Shutdown } from '../shared/shutdown.ts';
import { loadInitdata, withPod, type Invocation } from '../shared/startup.ts';
import { openAnnouncer } from './announcer.ts';
import { waitForFiles, waitForGate } from '../shared/gate.ts';
import type * as Init from '../init/run.ts';
import type { Sidecar } from '../mesh/sidecar.ts';
import { TokenSource } from '../shared/tokens/source.ts';
import { TokenFiles } from '../shared/tokens/files.ts';
import { Renewer } from './renewer.ts';

/** Not loaded by a renewer that takes over from an init container. */
const loadInit = (): Promise<typeof Init> => import('../init/run.ts');

/** Runs until the pod stops or a permanent error occurs. @returns the exit code */
export async function run(invocation: Invocation): Promise<number> {
  const { settings, stderr, shutdown } = invocation;
  const isTakeOver = settings.renew === 'only';
  const prepare = isTakeOver ? loadInitdata : (await loadInit()).preparePod;
  return await withPod(invocation, await prepare(invocation), async (pod) => {
    const tokens = new TokenSource(pod);
    const announcer = await openAnnouncer(settings, tokens, stderr);
    try {
      const written = isTakeOver
        ? await waitForGate(settings, pod.initdata.isPeerPod, pod.signal, stderr)
        : undefined;
      if (isTakeOver && written === undefined) return EXIT_GAVE_UP;
      if (isTakeOver) await announcer.load();
      const renewer = new Renewer(pod, announcer, written?.privateKey);
      return await renew(pod, renewer, written, tokens, shutdown);
    } finally {
      await announcer.close();
    }
  });
}

async function renew(
  pod: Pod,
  renewer: Renewer,
  written: WrittenOutput | undefined,
  tokens: TokenSource,
  shutdown: Shutdown,
): Promise<number> {
  const { settings, initdata, stderr, signal } = pod;
  const { session } = renewer;
  await session.checkSettings();
  const tokenFiles = new TokenFiles(initdata.tokenFiles, outputOf(settings), tokens);
  const ended = new AbortController();
  let refreshing: Promise<void> | undefined;
  let sidecar: Sidecar | undefined;
  try {
    if (written !== undefined && initdata.mesh !== undefined) {
      // Loaded on demand, so that pods outside the mesh use no memory for it.
      const { startSidecar } = await import('../mesh/sidecar.ts');
      sidecar = await startSidecar(initdata.mesh, await renewer.follow(), pod);
      shutdown.waitFor(sidecar.drain);
    }
    const first = written
      ? await retry(pod, session, () => renewer.resume(written))
      : await (await loadInit()).initialize(pod, session, tokenFiles);
    if (typeof first === 'number') return written && signal.aborted ? EXIT_OK : first;
    if (!(await waitForFiles(settings, signal, stderr))) return EXIT_GAVE_UP;
    refreshing = tokenFiles.keepFresh(ended.signal, stderr);
    await renewer.keepRenewed(first, written !== undefined);
    return EXIT_OK;
  } finally {
    ended.abort();
    // The proxy's last report needs the connection. Closing it then ends a request for a token.
    await sidecar?.close();
    pod.connection.close();
    await refreshing;
  }
}
