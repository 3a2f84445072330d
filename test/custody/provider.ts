/** A sealing provider on loopback, behind a gate at which the host can delay or drop requests. */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { startTransitServer } from '@witan/coordinator/testing';
import { joinSockets } from '@witan/devcluster';

export interface GatedProvider {
  /** For the Coordinators' measured configuration. */
  readonly settings: object;
  readonly isOpen: () => boolean;
  /** How many connections wait at the gate. */
  readonly waiting: () => number;
  /** Connections that wait go on when the gate opens. */
  readonly setGate: (state: 'open' | 'holding' | 'cut') => void;
  readonly close: () => Promise<void>;
}

/** Starts it with the gate open. */
export async function startGatedProvider(tokenFile: string): Promise<GatedProvider> {
  const service = await startTransitServer();
  service.createKey('witan');
  await writeFile(tokenFile, service.token);
  const url = new URL(service.address);
  const target = Number(url.port);
  const open = new Set<Socket>();
  const waiting: Socket[] = [];
  let state: Parameters<GatedProvider['setGate']>[0] = 'open';
  const arrive = (socket: Socket): void => {
    if (state === 'holding') waiting.push(socket.on('error', () => socket.destroy()));
    else if (state === 'cut') socket.destroy();
    else joinSockets(socket, connect(target, '127.0.0.1'), open);
  };
  const gate = createServer(arrive).listen(0, '127.0.0.1');
  await once(gate, 'listening');
  url.port = String((gate.address() as AddressInfo).port);
  const setGate: GatedProvider['setGate'] = (next) => {
    state = next;
    for (const socket of waiting.splice(0)) arrive(socket);
  };
  const { certificateAuthorities } = service;
  const where = { address: url.origin, certificateAuthorities };
  return {
    settings: { provider: 'vault-transit', ...where, key: 'witan', tokenFile },
    isOpen: () => state === 'open',
    waiting: () => waiting.length,
    setGate,
    close: async () => {
      setGate('cut');
      for (const socket of open) socket.destroy();
      gate.close();
      await service.close();
    },
  };
}

/** The processor's key has no requests to delay. The host withholds it by choosing another chip. */
export function processorKey(): GatedProvider {
  let isOpen = true;
  return {
    settings: { provider: 'snp-derived-key' },
    isOpen: () => isOpen,
    waiting: () => 0,
    setGate: (state) => void (isOpen = state === 'open'),
    close: () => Promise.resolve(),
  };
}
