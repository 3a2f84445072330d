/**
 * Forwards the datagrams that programs send to a name, at a port that the pod may send UDP to. They
 * are as unprotected as those to an address. The firewall replaces the source address of such a
 * datagram by its virtual destination, and reverses that for replies.
 */
import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import { familyOf, virtualNumber, type Family } from '../addresses.ts';
import { ignore } from '../ignore.ts';

/** The real addresses behind a virtual one; none if the datagram cannot be delivered. */
export type UdpRoute = (address: string, port: number) => Promise<readonly string[]>;

/** Beyond this limit, the sender that was silent the longest gets no more replies. */
const FLOWS_MAX = 256;
/** Datagrams that wait for a lookup, or for the kernel. Further ones are dropped. */
const QUEUE_MAX = 64;

/** One socket of a program and one destination. */
interface Flow {
  readonly socket: Socket;
  readonly address: string;
}

/** The relay for one remote port and IP version. */
export class UdpRelay {
  /** Not bound yet. */
  readonly socket: Socket;
  readonly #port: number;
  readonly #route: UdpRoute;
  readonly #flows = new Map<string, Flow>();
  #waiting = 0;
  #isClosed = false;

  constructor(family: Family, port: number, route: UdpRoute) {
    this.#port = port;
    this.#route = route;
    this.socket = createSocket({ type: `udp${family}`, ipv6Only: family === 6 }, (data, from) => {
      if (virtualNumber(from.address) === undefined || this.#waiting >= QUEUE_MAX) return;
      this.#waiting += 1;
      void this.#forward(data, from)
        .catch(ignore)
        .finally(() => (this.#waiting -= 1));
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const { socket } of [this, ...this.#flows.values()]) socket.close();
  }

  async #forward(data: Buffer, from: RemoteInfo): Promise<void> {
    const addresses = await this.#route(from.address, this.#port);
    const [first] = addresses;
    if (first === undefined || from.port === 0 || this.#isClosed) return;
    const key = `${from.address} ${from.port}`;
    let flow = this.#flows.get(key);
    this.#flows.delete(key);
    if (flow === undefined || !addresses.includes(flow.address)) {
      flow?.socket.close();
      flow = this.#open(first, from);
    }
    this.#flows.set(key, flow);
    const { socket, address } = flow;
    if (socket.getSendQueueCount() < QUEUE_MAX) socket.send(data, this.#port, address, ignore);
  }

  #open(address: string, from: RemoteInfo): Flow {
    const [oldest] = this.#flows;
    if (oldest !== undefined && this.#flows.size >= FLOWS_MAX) {
      this.#flows.delete(oldest[0]);
      oldest[1].socket.close();
    }
    const socket = createSocket(`udp${familyOf(address)}`, (reply, { port }) => {
      if (port !== this.#port || this.socket.getSendQueueCount() >= QUEUE_MAX) return;
      this.socket.send(reply, from.port, from.address, ignore);
    });
    return { socket: socket.on('error', ignore), address };
  }
}
