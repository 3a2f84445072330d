/** Calls to Kata's agent with decoded messages, and their adaptation to a native guest. */
import { fromBinary, fromJson, toBinary, toJson, type JsonObject } from '@bufbuild/protobuf';
import type { Guest } from './guest.ts';
import type { Rig } from './rig.ts';
import type { Call, Reply } from './ttrpc.ts';

export const AGENT = 'grpc.AgentService';

/** The codec of one method. Messages are protobuf JSON with the field names of Kata's files. */
export interface Codec {
  readonly encodeRequest: (request: JsonObject) => Uint8Array;
  readonly decodeRequest: (payload: Uint8Array) => JsonObject;
  readonly encodeResponse: (response: JsonObject) => Uint8Array;
  /** The name of the request's type, which is also that of its policy rule. */
  readonly kind: string;
}

export function codecOf({ protocols }: Rig, service: string, method: string): Codec {
  const found = protocols.getService(service)?.methods.find(({ name }) => name === method);
  if (found === undefined) throw new Error(`Kata has no method ${service}/${method}`);
  const { input, output } = found;
  return {
    kind: input.name,
    encodeRequest: (request) => toBinary(input, fromJson(input, request)),
    encodeResponse: (response) => toBinary(output, fromJson(output, response)),
    decodeRequest: (payload) =>
      toJson(input, fromBinary(input, payload), { useProtoFieldName: true }) as JsonObject,
  };
}

/** Whether the agent's policy refused the request, by a rule or because it has none. */
export function isRefusal({ message }: Reply): boolean {
  return /blocked by policy|unexpected eval_query result/.test(message);
}

/** The path that a kubelet with the systemd cgroup driver would send for a cgroupfs path. */
export function systemdCgroup(path: string): string {
  const parts = path.split('/').filter((part) => part !== '');
  const slice = parts.slice(0, -1).map((part) => part.replaceAll('-', '_'));
  return path.startsWith('/') ? `${slice.join('-')}.slice:cri-containerd:${parts.at(-1)}` : path;
}

/** Sends a request as it is. A native guest needs a workaround before it can start a container. */
export async function callGuest(rig: Rig, guest: Guest, call: Call): Promise<Reply> {
  if (guest.agent === undefined) throw new Error(`the guest has ended; see ${guest.directory}`);
  if (call.method === 'StartContainer') {
    const id = codecOf(rig, AGENT, call.method).decodeRequest(call.payload)['container_id'];
    if (typeof id === 'string' && /^\w+$/.test(id)) await guest.shell(`memory-events.sh ${id}`);
  }
  return await guest.agent.call(call);
}
