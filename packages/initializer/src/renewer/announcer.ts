/** Notifies the pod's programs after each update of the credential files. */
import type { Socket } from 'node:net';
import { explainError } from '@witan/core';
import { InitializerError } from '../errors.ts';
import { readIdentity } from '../shared/identity.ts';
import { listenPrivately, type CloseSocket } from './spiffe/private-socket.ts';
import { ReadyFile } from './ready-file.ts';
import { reload } from './reload.ts';
import type { Settings } from '../settings.ts';
import type { AskCoordinator } from './spiffe/jwt-profile.ts';
import { WorkloadApi } from './spiffe/workload-api.ts';

/** Sends the notifications for updated files until it is closed. */
export interface Announcer {
  /** Serves the files that another process has written, and reloads no program. */
  readonly load: () => Promise<void>;
  /** Call after the files in the output directory were updated. */
  readonly written: () => Promise<void>;
  /** Call when the Coordinators have refused this pod. */
  readonly refused: () => void;
  readonly close: () => Promise<void>;
}

/** @throws InitializerError INITIALIZER_SOCKET_FAILED, INITIALIZER_OUTPUT_FAILED */
export async function openAnnouncer(
  settings: Settings,
  tokens: { readonly issue: AskCoordinator },
  stderr: (text: string) => void,
): Promise<Announcer> {
  const { workloadApi, outputDirectory, outputGroup, readyFile, transitPort } = settings;
  const api = new WorkloadApi((audiences) => tokens.issue(audiences));
  const ready = readyFile === '' ? undefined : new ReadyFile(readyFile);
  const tell = async (): Promise<boolean> => {
    const identity = await readIdentity(outputDirectory);
    if (identity !== undefined) api.publish(identity);
    ready?.follow(identity);
    return identity !== undefined;
  };
  // Load the files of an earlier process first, so that they are ready for the first caller.
  let isKnown = await tell();
  // Before the socket: Vault starts once that accepts connections, and exits without this port.
  const closeTransit =
    transitPort === undefined
      ? undefined
      : await (await import('./transit/server.ts')).serveTransit(transitPort, outputDirectory);
  let closeSocket: CloseSocket | undefined;
  if (workloadApi !== '') {
    const accept = (socket: Socket): void => api.accept(socket);
    closeSocket = await listenPrivately(workloadApi, outputGroup, accept).catch(
      (error: unknown) => {
        closeTransit?.();
        throw error;
      },
    );
  }
  return {
    load: async () => {
      isKnown = await tell();
    },
    written: async () => {
      const isChange = isKnown;
      isKnown = await tell();
      if (!isChange) return;
      await reload(settings.reload).catch((error: unknown) => {
        if (!(error instanceof InitializerError)) throw error;
        stderr(`witan-initializer: ${explainError(error)}\n`);
      });
    },
    refused: () => api.discardTokens(),
    close: async () => {
      await closeSocket?.();
      closeTransit?.();
      api.close();
      ready?.close();
    },
  };
}
