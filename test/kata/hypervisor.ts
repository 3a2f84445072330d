/**
 * The service behind Kata's `remote` hypervisor. It starts a native guest in each pod's network
 * namespace, and relays the shim's requests to its agent.
 */
import { writeFileSync } from 'node:fs';
import type { Server } from 'node:net';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import type { JsonObject } from '@bufbuild/protobuf';
import { AGENT, callGuest, codecOf, systemdCgroup } from './agent.ts';
import { EphemeralDisks } from './disks.ts';
import { closedGuest, startGuest, type Guest, type GuestOptions } from './guest.ts';
import { startPeerPod } from './peer-pod.ts';
import { simulateHardware } from './real/hardware.ts';
import { Recording } from './recording.ts';
import type { Rig } from './rig.ts';
import { serve, type Call, type Reply } from './ttrpc.ts';

/** The guest of one pod. */
export interface PodGuest {
  readonly pod: string;
  readonly guest: Guest;
  readonly recording: Recording;
}

/** Plays a hostile host: it can change a request or its reply, or send other requests. */
export type Interceptor = (call: Call, forward: (call: Call) => Promise<Reply>) => Promise<Reply>;

interface Created {
  readonly id: string;
  readonly annotations: Readonly<Record<string, string | undefined>>;
  readonly networkNamespacePath: string;
}

const SERVICE = 'hypervisor.Hypervisor';
const INITDATA = 'io.katacontainers.config.hypervisor.cc_init_data';
/** The sum of the pod's limits, because the remote hypervisor has no default size. */
const LIMIT_MIB = 'io.katacontainers.config.hypervisor.default_memory';
/** `default_memory` of the Go runtime's confidential classes. */
const DEFAULT_MIB = 2048;
const POD_NAME = 'io.kubernetes.cri.sandbox-name';

/** The settings of Kata's confidential classes, as far as the remote hypervisor supports them. */
const configuration = (socket: string, isReal: boolean): string => `[hypervisor.remote]
remote_hypervisor_socket = "${socket}"
remote_hypervisor_timeout = 600
enable_annotations = ["cc_init_data"]
disable_selinux = true
disable_guest_selinux = true
[agent.kata]
dial_timeout = 90
[runtime]
internetworking_model = "none"
disable_new_netns = true
disable_guest_seccomp = true
disable_guest_empty_dir = true
sandbox_cgroup_only = true
static_sandbox_resource_mgmt = true
experimental_force_guest_pull = ${!isReal}
create_container_timeout = 120
`;

/** Runs until the test ends. */
export class Hypervisor {
  /** The shim's configuration file. */
  readonly configuration: string;
  /** The same for guests with the real components. */
  readonly realConfiguration: string;
  /** All guests so far, the oldest first. */
  readonly guests: PodGuest[] = [];
  /** Chooses the interceptor of each new guest, by the name of its pod. */
  interceptor: (pod: string) => Interceptor | undefined = () => undefined;
  /** Changes how each new guest starts, by the name of its pod. */
  launch: (pod: string) => Partial<GuestOptions> = () => ({});
  readonly #rig: Rig;
  readonly #created = new Map<string, Created>();
  readonly #running = new Map<string, PodGuest & { readonly relay: Server }>();

  constructor(rig: Rig) {
    this.#rig = rig;
    this.configuration = this.#listen('remote', false);
    this.realConfiguration = this.#listen('real', true);
  }

  /** @returns the configuration file of the shims that are to call this socket */
  #listen(name: string, isReal: boolean): string {
    const rig = this.#rig;
    const socket = join(rig.directory, `hypervisor-${name}.sock`);
    const file = join(rig.directory, `configuration-${name}.toml`);
    writeFileSync(file, configuration(socket, isReal));
    serve(socket, async ({ method, payload }) => {
      const codec = codecOf(rig, SERVICE, method);
      const request = codec.decodeRequest(payload) as unknown as Created;
      return codec.encodeResponse(await this.#handle(method, request, isReal));
    });
    return file;
  }

  /** The newest guest of a pod. */
  guestOf(pod: string): PodGuest {
    const found = this.guests.findLast((one) => one.pod === pod);
    if (found === undefined) throw new Error(`the pod ${pod} has had no guest`);
    return found;
  }

  async #handle(method: string, request: Created, isReal: boolean): Promise<JsonObject> {
    const { id } = request;
    if (method === 'CreateVM') {
      // A shim that cleans up after another one repeats this call.
      if (!this.#created.has(id)) this.#created.set(id, request);
      return { agentSocketPath: this.#relayPath(id) };
    }
    const [created, running] = [this.#created.get(id), this.#running.get(id)];
    if (method === 'StartVM' && created !== undefined) await this.#start(created, isReal);
    if (method === 'StopVM' && running !== undefined) {
      this.#running.delete(id);
      running.relay.close();
      await running.guest.stop();
    }
    return {};
  }

  #relayPath(id: string): string {
    return join(this.#rig.directory, `${id.slice(0, 12)}.sock`);
  }

  async #start(
    { id, annotations, networkNamespacePath: network }: Created,
    isReal: boolean,
  ): Promise<void> {
    const rig = this.#rig;
    const [pod = id, text = ''] = [annotations[POD_NAME], annotations[INITDATA]];
    const isPacked = text.startsWith('H4sI');
    const initdata = isPacked ? gunzipSync(Buffer.from(text, 'base64')) : Buffer.from(text);
    // The shim does not say which runtime class a pod has.
    const start = /"peerPod": ?true/.test(initdata.toString()) ? startPeerPod : startGuest;
    const memoryMiB = DEFAULT_MIB + Number(annotations[LIMIT_MIB] ?? 0);
    const guest = await start(rig, {
      real: isReal ? { memoryMiB, runShare: 1 / 2 } : undefined,
      name: `${pod.slice(0, 24)}-${id.slice(0, 6)}`,
      network,
      initdata: text === '' ? undefined : initdata,
      parameters: [...closedGuest(), ...(rig.record === undefined ? [] : ['agent.log=debug'])],
      ...this.launch(pod),
    });
    if (guest.agent === undefined) throw new Error(`the guest has ended; see ${guest.directory}`);
    const recording = new Recording(rig);
    const interceptor = this.interceptor(pod);
    const forward = async (call: Call): Promise<Reply> => {
      const reply = await recording.note(call, callGuest(rig, guest, call));
      const isCreated = call.method === 'CreateContainer' && reply.code === 0;
      if (isReal && isCreated) await simulateHardware(rig, guest, call);
      return reply;
    };
    const disks = new EphemeralDisks(rig, network);
    const relay = serve(this.#relayPath(id), async (sent) => {
      if (disks.isCopyOfDisk(sent)) return { code: 0, message: '', payload: new Uint8Array() };
      const isCreation = sent.method === 'CreateContainer';
      const call = isCreation ? await disks.attach(this.#withSystemdCgroup(sent)) : sent;
      return await (interceptor?.(call, forward) ?? forward(call));
    });
    this.guests.push({ pod, guest, recording });
    this.#running.set(id, { pod, guest, recording, relay });
  }

  /** The node has no systemd, and the agent needs cgroup controllers for the other form. */
  #withSystemdCgroup(call: Call): Call {
    const codec = codecOf(this.#rig, AGENT, call.method);
    const request = codec.decodeRequest(call.payload);
    const { Linux: linux } = request['OCI'] as { readonly Linux: { CgroupsPath: string } };
    linux.CgroupsPath = systemdCgroup(linux.CgroupsPath);
    return { ...call, payload: codec.encodeRequest(request) };
  }
}
