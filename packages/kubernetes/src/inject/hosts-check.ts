/**
 * Keeps the host from redefining `localhost` in pods outside the mesh. The host copies /etc/hosts
 * into each container, and the policy cannot see a file's contents. But it refuses further copies
 * once the container is created, so a launcher can check the file before the program starts.
 */
import { posix } from 'node:path';
import { annotation, type Annotation } from '../annotations.ts';
import { asFields, optionalList, asSwitch, type Fields, type Located } from '../fields.ts';
import { parseLaunch } from '../launcher/command.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import type { PodPolicy } from '../policy/document.ts';
import type { InputContainer, PodDraft } from './injector.ts';

/** The launcher compares eight bytes. */
const REFUSED_NAME = /localhos/i;

/** `false` starts containers without the check. */
export const CHECK_HOSTS: Annotation<boolean> = annotation('witan.dev/check-hosts', asSwitch);

/** Whether the container's launcher is to check the file. Warns if an honest one would fail. */
export function checksHostsOf(pod: PodDraft, container: InputContainer): boolean {
  const { requested, isEnforced, warnings } = pod;
  if (!isEnforced || pod.source.isMeshed || requested(CHECK_HOSTS) === false) return false;
  const name = namesInFile(pod).find((one) => REFUSED_NAME.test(one));
  if (name === undefined && !mountsFile(container)) return true;
  const cause = name === undefined ? 'it mounts its own /etc/hosts' : `of the name ${name}`;
  warnings.push(
    `the host can redirect localhost in container ${container.value.name}, because ${cause}; ` +
      'connect to 127.0.0.1 instead',
  );
  return false;
}

/** Whether the host cannot redefine `localhost` in a container outside the mesh. */
export function isLocalhostFixed({ containers, changing }: PodPolicy, container: string): boolean {
  const { arguments: words = [], mounts = {} } = containers[container] ?? {};
  const hasOwnFile = Object.keys(mounts).some((path) => posix.resolve('/', path) === '/etc/hosts');
  const steps = parseLaunch(words);
  return steps?.checksHosts === true && !hasOwnFile && !changing.includes('hosts');
}

/** The names that the kubelet writes into the file. */
function namesInFile({ object, spec, source }: PodDraft): readonly string[] {
  const subdomain = textIn(spec, 'subdomain') || textIn(mapIn(object, 'spec'), 'serviceName');
  const aliases = optionalList(spec, 'hostAliases').flatMap((alias) =>
    optionalList(asFields(alias), 'hostnames').map(({ value }) => String(value)),
  );
  return [
    textIn(spec, 'hostnameOverride'),
    textIn(spec, 'hostname') || source.name,
    ...(subdomain ? [subdomain, source.namespace] : []),
    ...aliases,
  ].filter((name) => name !== undefined);
}

function mountsFile(container: Located<Fields>): boolean {
  return optionalList(container, 'volumeMounts').some(
    (mount) => posix.resolve('/', textIn(asFields(mount), 'mountPath') ?? '') === '/etc/hosts',
  );
}
