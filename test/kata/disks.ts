/**
 * `emptyDir` volumes on disk for native guests. The remote hypervisor cannot attach a device, so
 * its shim copies such a volume, which a guest policy refuses. This rewrites the requests to those
 * of a confidential class, and announces a SCSI disk. The data hub's stand-in then mounts memory.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { JsonObject } from '@bufbuild/protobuf';
import { AGENT, codecOf } from './agent.ts';
import type { Rig } from './rig.ts';
import type { Call } from './ttrpc.ts';

const COPY = /^\/run\/kata-containers\/shared\/containers\/sandbox-[\da-f]{16}-/;
/** socat's address for the uevent socket: AF_NETLINK, SOCK_DGRAM, NETLINK_KOBJECT_UEVENT. */
const UEVENTS = 'SOCKET-SENDTO:16:2:15:x00000000000000000000';
const [HEADER_BYTES, NLMSG_MIN_TYPE, NLM_F_REQUEST] = [16, 16, 1];

/** The kernel passes the event to the listeners in that network namespace, and to no others. */
async function announce(network: string, address: string): Promise<void> {
  const path = `/devices/test/0:0:${address}/block/null`;
  const event = `add@${path}\0ACTION=add\0DEVPATH=${path}\0SUBSYSTEM=block\0DEVNAME=null\0`;
  const message = Buffer.concat([Buffer.alloc(HEADER_BYTES), Buffer.from(event)]);
  message.writeUInt32LE(message.length);
  message.writeUInt16LE(NLMSG_MIN_TYPE, 4);
  message.writeUInt16LE(NLM_F_REQUEST, 6);
  const sending = promisify(execFile)('nsenter', [`--net=${network}`, 'socat', '-u', '-', UEVENTS]);
  sending.child.stdin?.end(message);
  await sending;
}

/** The disks of one guest. */
export class EphemeralDisks {
  readonly #rig: Rig;
  readonly #network: string;
  /** SCSI addresses, by the path of the shim's copy. */
  readonly #addresses = new Map<string, string>();

  /** @param network the path of the guest's network namespace */
  constructor(rig: Rig, network: string) {
    this.#rig = rig;
    this.#network = network;
  }

  /** Whether this is a request that a confidential class would not send. */
  isCopyOfDisk({ method, payload }: Call): boolean {
    if (method !== 'CopyFile') return false;
    const { path } = codecOf(this.#rig, AGENT, method).decodeRequest(payload);
    return typeof path === 'string' && COPY.test(path);
  }

  /** Rewrites a `CreateContainer` request. */
  async attach(call: Call): Promise<Call> {
    const codec = codecOf(this.#rig, AGENT, call.method);
    const request = codec.decodeRequest(call.payload);
    const { Mounts: mounts } = request['OCI'] as { readonly Mounts: { source: string }[] };
    const storages = new Map<string, JsonObject>();
    for (const mount of mounts.filter(({ source }) => COPY.test(source))) {
      const address = this.#addresses.get(mount.source) ?? `0:${this.#addresses.size}`;
      if (!this.#addresses.has(mount.source)) await announce(this.#network, address);
      this.#addresses.set(mount.source, address);
      mount.source = `/run/kata-containers/sandbox/storage/${btoa(address)}`;
      storages.set(address, {
        driver: 'scsi',
        driver_options: ['encryption_key=ephemeral', 'create_filesystem'],
        source: address,
        fstype: 'ext4',
        mount_point: mount.source,
        shared: true,
      });
    }
    const all = [...((request['storages'] ?? []) as JsonObject[]), ...storages.values()];
    return { ...call, payload: codec.encodeRequest({ ...request, storages: all }) };
  }
}
