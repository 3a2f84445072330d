/**
 * Supports evaluating requests from the middle of a pod's lifecycle. The policy state is set up as
 * if earlier containers had been created, started and, if they exit, removed.
 */
import { isObject } from '@witan/core';
import { type Fields } from '../fields.ts';
import type { ContainerPolicy, PodPolicy } from './document.ts';
import type { PolicyEngine } from './engine.ts';
import { splitEntry } from './container/environment.ts';

/** The policy state of a new guest after its sandbox is created. */
const SET_UP: Fields = { sandbox: 'earlier', containers: {}, names: {}, ran: {}, disks: {} };

/** Marks the prerequisites of a CreateContainerRequest as met. */
export function startBefore(engine: PolicyEngine, pod: PodPolicy, request: Fields): void {
  const name = containerIn(request, pod);
  const { ended = [], running = [] } = pod.containers[name ?? ''] ?? {};
  const hostname = hostnameIn(request, pod.containers[name ?? '']);
  const state: Fields = { ...SET_UP, hostname, ...engine.state };
  const ran = Object.fromEntries([...ended, ...running].map((one) => [one, true]));
  const containers = state['containers'] as Fields;
  const live = Object.fromEntries(
    running.map((one) => {
      const known = containers[one];
      const { id = `earlier ${one}` } = isObject(known) ? known : {};
      return [one, { id, started: true }] as const;
    }),
  );
  const gone = Object.entries(containers).filter(([one]) => !ended.includes(one));
  engine.state = {
    ...state,
    ran: { ...(state['ran'] as Fields), ...ran },
    containers: { ...Object.fromEntries(gone), ...live },
  };
}

/** Registers the container id of a request as the running container `name`. */
export function runAs(engine: PolicyEngine, pod: PodPolicy, request: Fields, name: string): void {
  const id = String(request['container_id']);
  const hostname = hostnameIn(request, pod.containers[name]);
  const state: Fields = { ...SET_UP, hostname, ...engine.state };
  engine.state = {
    ...state,
    names: { ...(state['names'] as Fields), [id]: name },
    containers: { ...(state['containers'] as Fields), [name]: { id, started: true } },
  };
}

/** The hostname of the sandbox that a request for a container or a process was meant for. */
export function hostnameIn({ OCI, process }: Fields, container?: ContainerPolicy): string {
  const { Hostname, Process = process } = isObject(OCI) ? OCI : {};
  if (typeof Hostname === 'string' && Hostname !== '') return Hostname;
  const sent: unknown = isObject(Process) && Process['Env'];
  const variables = new Map(Array.isArray(sent) ? sent.map((one) => splitEntry(String(one))) : []);
  const parts = Object.entries(container?.fromHostname ?? {});
  const valueOf = (wanted: string): string | undefined =>
    variables.get(parts.find(([, part]) => part === wanted)?.[0] ?? '');
  return variables.get('HOSTNAME') ?? valueOf('name') ?? `earlier-${valueOf('index') ?? 0}`;
}

/** The declared container that a CreateContainerRequest refers to. */
function containerIn({ OCI }: Fields, pod: PodPolicy): string | undefined {
  const annotations = isObject(OCI) ? OCI['Annotations'] : undefined;
  const key = pod.containerRuntime === 'cri-o' ? 'container.name' : 'cri.container-name';
  const name = isObject(annotations) && annotations[`io.kubernetes.${key}`];
  return typeof name === 'string' ? name : undefined;
}
