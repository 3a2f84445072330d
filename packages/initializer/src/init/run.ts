/**
 * The program of the container `witan-initializer`: attests this pod, verifies the Coordinator,
 * writes the certificate and secrets, and opens the start gate.
 */
import { MESH_RESOLVER_FILE } from '@witan/manifest';
import { blockEvidencePort, loadFirewall } from '../mesh/firewall.ts';
import { EXIT_GAVE_UP, EXIT_OK } from '../shared/exit-codes.ts';
import { copyChecked } from '../shared/files/contents.ts';
import { writeOutput } from '../shared/files/files.ts';
import { writeLogFiles } from '../shared/files/logs.ts';
import { openGate, waitForFiles } from '../shared/gate.ts';
import type { WorkloadInitdata } from '../shared/initdata.ts';
import { outputOf, type Pod } from '../shared/pod.ts';
import { retry } from '../shared/retry.ts';
import { loadInitdata, withPod, type Invocation } from '../shared/startup.ts';
import { launcherFiles } from './launcher.ts';
import { Session, type CurrentCredentials } from '../shared/session.ts';
import { TokenSource } from '../shared/tokens/source.ts';
import { TokenFiles } from '../shared/tokens/files.ts';

/** Runs until the credentials are written or a permanent error occurs. @returns the exit code */
export async function run(invocation: Invocation): Promise<number> {
  return await withPod(invocation, await preparePod(invocation), async (pod) => {
    const { settings, initdata, signal, stderr } = pod;
    const session = new Session(pod);
    const tokens = new TokenSource(pod);
    await session.checkSettings();
    const tokenFiles = new TokenFiles(initdata.tokenFiles, outputOf(settings), tokens);
    const first = await initialize(pod, session, tokenFiles);
    if (typeof first === 'number') return first;
    return (await waitForFiles(settings, signal, stderr)) ? EXIT_OK : EXIT_GAVE_UP;
  });
}

/** Loads the firewall and verifies the host's volumes, before anything secret is in the pod. */
export async function preparePod(invocation: Invocation): Promise<WorkloadInitdata> {
  const { settings, profile, contentDirectories } = invocation;
  const initdata = await loadInitdata(invocation);
  if (initdata.mesh !== undefined) loadFirewall(initdata.mesh, profile === 'production');
  else if (settings.blocksEvidencePort) blockEvidencePort();
  const access = { modes: initdata.modes, group: settings.outputGroup };
  await copyChecked(initdata.contents, contentDirectories, access);
  return initdata;
}

/**
 * Writes the pod's files. Application containers can start afterwards.
 *
 * @returns the credentials, or the exit code of a failure
 */
export async function initialize(
  pod: Pod,
  session: Session,
  tokenFiles: TokenFiles,
): Promise<CurrentCredentials | number> {
  const { settings, initdata } = pod;
  const first = await retry(pod, session, () => session.start());
  if (typeof first === 'number') return first;
  const outcome = await retry(pod, session, () => tokenFiles.write().then(() => first));
  if (typeof outcome === 'number') return outcome;
  if (initdata.mesh)
    await writeOutput(outputOf(settings), [{ ...MESH_RESOLVER_FILE, mode: 0o444 }]);
  if (settings.launcher) await writeOutput(outputOf(settings), launcherFiles());
  if (initdata.logs) await writeLogFiles(outputOf(settings), initdata.logs);
  await openGate(settings.outputDirectory, initdata.isPeerPod);
  return first;
}
