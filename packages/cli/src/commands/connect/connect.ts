/** `witan connect`: a local port that leads only to the pods that its user accepts. */
import { once } from 'node:events';
import { createServer, type ListenOptions, type Socket } from 'node:net';
import { ClientError, createDialer } from '@witan/client';
import type { Dialer, DialerEvent, SettledDeployment } from '@witan/client';
import { describeError, printable } from '@witan/core';
import { loadApprovalKey } from '@witan/keys';
import { changesAuthority, isLabel, parseEndpoint, type MeshEndpoint } from '@witan/manifest';
import type { CommandContext } from '../../context.ts';
import { missingOption, wrongOption } from '../../errors.ts';
import { SIMULATED_WARNING } from '../../output/printer.ts';
import { readKeyFile } from '../../owner-keys/key-file.ts';
import {
  buildsTrustedUntil,
  STALE_FILE,
  trustedFiles,
  type ExactOptions,
  type TrustedFiles,
} from '../../trust/exact.ts';
import { requireVerified } from '../../trust/trust.ts';
import { storedKeys } from '../../workspace/stored.ts';
import { listen, parseListen } from './listener.ts';
import { caveatsOf } from './notes.ts';
import { abort, relay } from './relay.ts';
import { viaOf, type Via } from './via.ts';

/** Options of `witan connect`. */
export interface ConnectOptions extends ExactOptions {
  readonly key?: string;
  readonly via?: string;
  readonly listen: string;
}

/** Runs until it is interrupted, or the application is refused. @throws CliError, ClientError */
export async function connect(
  context: CommandContext,
  given: string,
  options: ConnectOptions,
): Promise<void> {
  const { printer, signal } = context;
  const target = targetOf(given, options);
  const where = parseListen(options.listen);
  const trustBuildsUntil = buildsTrustedUntil(options);
  const givenKey = await readKey(context, options.key);
  const trust = await trustedFiles(context, options);
  const deployment = await verifyCluster(context, trust);
  const { simulated, manifest } = deployment;
  const { ingress = [] } = manifest.mesh?.workloads.get(target.name) ?? {};
  const needsKey = ingress.some(({ port, clients }) => port === target.port && clients);
  const [usualKey] = needsKey ? await storedKeys(context, options) : [];
  const ended = Promise.withResolvers<Error>();
  let via: Via | undefined;
  const address = (hasFailed: boolean): Promise<string> =>
    (via ??= viaOf(context, options.via, manifest.mesh, target)).address(hasFailed);
  const dialer = createDialer<Socket>({
    client: trust.client,
    workload: target.name,
    port: target.port,
    via: address,
    accept:
      options.followOwners === true
        ? 'follow-owners'
        : trust.files.map((one) => one.manifest.bytes),
    allowShared: options.allowShared,
    trustBuildsUntil,
    key: givenKey ?? (await readKey(context, usualKey)),
    onEvent: eventHandler(context, { target, deployment }, ended.resolve),
  });
  try {
    await dialer.check();
    await address(false);
    await serve(context, dialer, where, async (local) => {
      const text = `Forwarding from ${local} to verified pods of ${given}. Ctrl-C ends it.\n`;
      printer.result<'Connect'>(
        { ok: true, address: local, simulated },
        `${simulated ? SIMULATED_WARNING : ''}${text}`,
      );
      if (!signal.aborted) await Promise.race([once(signal, 'abort'), ended.promise]);
      if (!signal.aborted) throw await ended.promise;
    });
  } finally {
    dialer.close();
    via?.close();
  }
}

function targetOf(given: string, { manifest, followOwners }: ConnectOptions): MeshEndpoint {
  const target = parseEndpoint(given);
  if (target === undefined || !isLabel(target.name)) {
    throw wrongOption({ option: '<target>', expected: 'WORKLOAD:PORT', found: given });
  }
  if (manifest !== undefined || followOwners === true) return target;
  const expected = 'the version that you accept, or --follow-owners';
  throw missingOption({ option: '--manifest', expected, found: 'nothing' });
}

async function readKey(
  context: CommandContext,
  path: string | undefined,
): Promise<Uint8Array | undefined> {
  if (path === undefined) return undefined;
  const key = await readKeyFile(context, path, loadApprovalKey);
  return Buffer.from(key.export({ type: 'pkcs8', format: 'pem' }));
}

/** A pinned cluster needs only a quorum. Any other must first pass the checks of `witan verify`. */
async function verifyCluster(
  { printer }: CommandContext,
  { client, pinned, settingsDiffer }: TrustedFiles,
): Promise<SettledDeployment> {
  if (pinned === undefined) {
    const report = await client.verify({ name: 'the cluster', differencesFrom: settingsDiffer });
    const failed = report.checks.filter(({ kind }) => kind === 'failed');
    for (const { name, detail } of failed) printer.note(`${name}: ${printable(detail)}\n`);
    const isSaid = failed.some(({ name }) => name === 'manifest');
    if (!report.ok && !report.onlyUnreachable && !isSaid) printer.note(`Note: ${STALE_FILE}.\n`);
    requireVerified(report);
  }
  const deployment = await client.getDeployment().catch((error: unknown) => {
    const isOtherBuild =
      error instanceof ClientError && error.code === 'CLIENT_COORDINATOR_REFUSED';
    if (isOtherBuild) printer.note(`Note: ${STALE_FILE}.\n`);
    throw error;
  });
  if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
  return deployment;
}

function eventHandler(
  { printer }: CommandContext,
  start: { target: MeshEndpoint; deployment: SettledDeployment },
  end: (error: Error) => void,
): (event: DialerEvent) => void {
  let before = start.deployment.manifest;
  let told: readonly string[] = [];
  return (event) => {
    if (event.kind === 'refused') return end(event.error);
    if (event.kind !== 'accepted') {
      return printer.note(
        'No Coordinator answers. Connections end five minutes after the last check.\n',
      );
    }
    const { manifest, mark } = event.deployment;
    const cluster = changesAuthority(before, manifest)
      ? ['changed the owners or Coordinators']
      : [];
    for (const line of [...cluster, ...event.changes]) {
      printer.note(`Generation ${mark.generation}: ${printable(line)}\n`);
    }
    const caveats = caveatsOf(manifest, start.target);
    for (const line of caveats) if (!told.includes(line)) printer.note(`${line}\n`);
    [before, told] = [manifest, caveats];
  };
}

/** Accepts local connections while `run` lasts. */
async function serve(
  { printer }: CommandContext,
  dialer: Dialer<Socket>,
  where: ListenOptions,
  run: (address: string) => Promise<void>,
): Promise<void> {
  const sockets = new Set<Socket>();
  const report = (error: unknown): void => {
    if (server.listening) {
      printer.note(`Closed a connection: ${printable(describeError(error))}\n`);
    }
  };
  const options = { allowHalfOpen: true, pauseOnConnect: true, noDelay: true };
  const server = createServer(options, (socket) => {
    sockets.add(socket.once('close', () => sockets.delete(socket)));
    void relay(socket, dialer, report);
  }).on('error', report);
  try {
    await run(await listen(server, where));
  } finally {
    server.close();
    for (const socket of sockets) abort(socket);
  }
}
