/** What the containers of a new pod find: their command lines, variables and mounted files. */
import { posix } from 'node:path';
import { expanded } from '../../packages/kubernetes/testing/host/environment.ts';
import { containersOf, dataOf, titleOf } from './objects.ts';
import type { Container, KubeObject, Pod, Reference, VolumeSource } from './objects.ts';

/** Contents by path. */
export type Files = ReadonlyMap<string, Buffer>;

/** The files of each volume, by its name. */
export type Volumes = ReadonlyMap<string, Files>;

/** The entrypoint of every image. */
export const ENTRYPOINT = '/app';

/** Kata resolves such a `hostPath` in the guest, to a part of another volume. */
const IN_GUEST = /^\/proc\/self\/root\/run\/kata-containers\/.*?\/ephemeral\/([^/]+)\/?(.*)/;

/** The kubelet, the initializer or the launcher would not start the application. */
export class StartFailure extends Error {}

/** Fills the volumes from Secrets and ConfigMaps, as the kubelet does. @throws StartFailure */
export function volumesOf({ spec }: Pod, objects: readonly KubeObject[]): Volumes {
  const filesOf = ({ secret, configMap, projected }: VolumeSource): readonly [string, Buffer][] => [
    ...select(objects, 'Secret', secret),
    ...select(objects, 'ConfigMap', configMap),
    ...(projected?.sources ?? []).flatMap(filesOf),
  ];
  return new Map(spec.volumes?.map((volume) => [volume.name, new Map(filesOf(volume))]));
}

function select(objects: readonly KubeObject[], kind: string, reference?: Reference): Files {
  if (!reference) return new Map();
  const { name, secretName, optional = false, items } = reference;
  const title = `${kind}/${secretName ?? name}`;
  const object = objects.find((one) => titleOf(one) === title);
  if (object === undefined && optional) return new Map();
  if (object === undefined) throw new StartFailure(`${title} is missing`);
  const data = dataOf(object);
  if (!items?.length) return data;
  const selected = new Map<string, Buffer>();
  for (const { key, path } of items) {
    const value = data.get(key);
    if (value !== undefined) selected.set(path, value);
    else if (!optional) throw new StartFailure(`${title} lacks the key ${key}`);
  }
  return selected;
}

/** Entries such as `app file /login/password` and `app variable PORT`. @throws StartFailure */
export function* viewOf(
  pod: Pod,
  objects: readonly KubeObject[],
  volumes: Volumes,
): Generator<[string, string]> {
  for (const container of containersOf(pod)) {
    if (container.name.startsWith('witan-')) continue;
    const files = new Map(mountedIn(container, pod, volumes));
    const variables = variablesOf(container, objects);
    const { startupProbe, readinessProbe, livenessProbe, lifecycle } = container;
    const actions = { startupProbe, readinessProbe, livenessProbe, ...lifecycle };
    for (const [name, action] of Object.entries(actions)) {
      const command = action?.exec && launch(action.exec.command, { ...variables }, files);
      if (command) yield [`${container.name} ${name}`, JSON.stringify(command)];
    }
    const line = [...(container.command ?? [ENTRYPOINT]), ...(container.args ?? [])];
    const argv = launch(
      line.map((word) => expanded(word, variables)),
      variables,
      files,
    );
    yield [`${container.name} command`, JSON.stringify(argv)];
    for (const [name, value] of Object.entries(variables)) {
      yield [`${container.name} variable ${name}`, value];
    }
    for (const [path, bytes] of files) {
      yield [`${container.name} file ${path}`, bytes.toString('latin1')];
    }
  }
}

function* mountedIn(container: Container, pod: Pod, volumes: Volumes): Generator<[string, Buffer]> {
  for (const { name, mountPath, subPath } of container.volumeMounts ?? []) {
    const hostPath = pod.spec.volumes?.find((one) => one.name === name)?.hostPath?.path ?? '';
    const [, volume = name, part = subPath ?? ''] = IN_GUEST.exec(hostPath) ?? [];
    for (const [path, bytes] of volumes.get(volume) ?? []) {
      const inside = posix.relative(`/${part}`, `/${path}`);
      if (!inside.startsWith('..')) yield [posix.join(mountPath, inside), bytes];
    }
  }
}

function variablesOf(container: Container, objects: readonly KubeObject[]): Record<string, string> {
  const variables: Record<string, string> = {};
  const add = (kind: string, reference: Reference | undefined, prefix = ''): void => {
    for (const [key, bytes] of select(objects, kind, reference)) {
      variables[prefix + key] = bytes.toString();
    }
  };
  for (const { prefix, secretRef, configMapRef } of container.envFrom ?? []) {
    add('Secret', secretRef, prefix);
    add('ConfigMap', configMapRef, prefix);
  }
  for (const { name, value, valueFrom: from } of container.env ?? []) {
    const reference = from?.secretKeyRef ?? from?.configMapKeyRef;
    if (reference) {
      const items = [{ key: reference.key, path: name }];
      add(from?.secretKeyRef ? 'Secret' : 'ConfigMap', { ...reference, items });
    } else variables[name] = from ? JSON.stringify(from) : expanded(value ?? '', variables);
  }
  return variables;
}

/** Follows the options of Witan's launcher, which change `variables`. @returns what it executes */
function launch(
  argv: readonly string[],
  variables: Record<string, string>,
  files: Files,
): readonly string[] {
  if (argv[0]?.startsWith('/witan/.') !== true) return argv;
  const read = (path: string): Buffer => {
    const bytes = files.get(path);
    if (bytes === undefined) throw new StartFailure(`the launcher cannot read ${path}`);
    return bytes;
  };
  const fill = (text: string): string =>
    text.replace(/<witan-secret:([^>]+)>/g, (_, key) => String(read(`/witan-variables/${key}`)));
  const end = argv.findIndex((word) => word === '--' || word === '--from-image');
  const [options, command] = [argv.slice(1, end), argv.slice(end + 1)];
  for (const [option, name = ''] of options.map((word) => word.split('='))) {
    if (option === '--variable') variables[name] = fill(variables[name] ?? '');
    if (option === '--file' && !read(name).equals(read(`/witan-files${name}/file`))) {
      throw new StartFailure(`the launcher does not trust ${name}`);
    }
  }
  return options.includes('--arguments') ? command.map(fill) : command;
}
