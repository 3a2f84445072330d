/**
 * Runs commands through the launcher that the initializer writes. It takes some of these steps, and
 * then replaces itself with the program:
 *
 * - It checks the container's /etc/hosts; see hosts-check.ts.
 * - It checks files that are mounted with `subPath`; see single-files.ts.
 * - It fills in the values of Secrets; see secret-variables.ts.
 * - It sends the main process's output to the log sidecar; see encrypted-logs.ts.
 * - It redirects hidden output to /dev/null. Kata's agent answers a refused read with no bytes,
 *   both runtimes treat that as the end of the stream, and the container's pipe would fill up.
 *
 * An exec probe or hook inherits nothing from the main process, so it needs the launcher too.
 */
import { isDeepStrictEqual } from 'node:util';
import { entrypointOf } from '@witan/oci';
import { annotation, readParts, type Annotation } from '../annotations.ts';
import { asText, invalid, optionalList, requiredField } from '../fields.ts';
import type { Fields, Located } from '../fields.ts';
import { variablesToFill } from './secret-uses.ts';
import { launcherWords, parseLaunch, withoutLauncher } from '../launcher/command.ts';
import { hasPlaceholder } from '../launcher/placeholders.ts';
import { mapIn } from '../objects/pods.ts';
import { expandStatic } from '../policy/container/expansion.ts';
import type { PolicySource } from '../policy/subject.ts';
import { checksHostsOf, CHECK_HOSTS } from './hosts-check.ts';
import type { Injector, InputContainer, PodDraft } from './injector.ts';
import { filesToCheck } from './volumes/volume-uses.ts';

/** Fields of a container that can have a `command` that runs beside its main process. */
const EXEC_PATHS: readonly (readonly string[])[] = [
  ['startupProbe', 'exec'],
  ['readinessProbe', 'exec'],
  ['livenessProbe', 'exec'],
  ['lifecycle', 'postStart', 'exec'],
  ['lifecycle', 'preStop', 'exec'],
];

/** The containers whose output the host may read. */
export const LOGS: Annotation<ReadonlySet<string>> = annotation('witan.dev/logs', (found, pod) =>
  readParts(found, pod, ['initContainers', 'containers']),
);

/** Adds the launcher that each command needs, and removes any other. */
export const launcher: Injector = { annotations: [LOGS, CHECK_HOSTS], inject };

function inject(pod: PodDraft): void {
  for (const container of pod.applications) {
    for (const keys of [[], ...EXEC_PATHS]) injectInto(pod, container, keys);
  }
}

/** @param keys of the probe or hook; empty for the main process */
function injectInto(pod: PodDraft, container: InputContainer, keys: readonly string[]): void {
  const [isMain, isHook] = [keys.length === 0, keys[0] === 'lifecycle'];
  const owner = keys.reduce<Located<Fields>>((parent, key) => mapIn(parent, key), container);
  const before = optionalList(owner, 'command').map((item) => asText(item));
  const args = optionalList(owner, 'args').map(({ value }) => String(value));
  // Kubernetes treats an empty `command` like a missing one.
  const own = parseLaunch(before)?.isFromImage === true ? [] : withoutLauncher(before);
  const variables = variablesToFill(container);
  const expanded = (word: string): string =>
    isHook ? word : expandStatic(word, (name) => variables.get(name));
  const { name: ownName } = container.value;
  const log = isMain && hasEncryptedLog(pod, ownName) ? ownName : undefined;
  const steps = {
    log,
    // Only at the start: afterwards the file is the application's to change.
    checksHosts: isMain && checksHostsOf(pod, container),
    discardsOutput: log === undefined && pod.isEnforced && !pod.source.logs.has(ownName),
    files: filesToCheck(container),
    variables: [...variables.keys()],
    fillsArguments: [...own, ...args].map(expanded).some(hasPlaceholder),
  };
  const start = launcherWords(steps, own.length === 0).map((word) =>
    isHook ? word : escaped(word),
  );
  let command = own;
  if (own.length > 0) command = [...start, ...own];
  else if (start.length > 0 && isMain) {
    command = [...start, ...imageCommand(container, pod.source.imageOf)];
  }
  if (!isDeepStrictEqual(command, before)) Object.assign(owner.value, { command });
}

/** Whether the log sidecar gets the output of this application container. */
export function hasEncryptedLog({ settings, source }: PodDraft, container: string): boolean {
  return settings.logReaders !== undefined && !source.logs.has(container);
}

/** Whether the container's command starts with the launcher. */
export function usesLauncher(container: Located<Fields>): boolean {
  return parseLaunch(optionalList(container, 'command').map(({ value }) => value)) !== undefined;
}

/** The kubelet expands $(NAME) and $$ in a pod's commands, except in those of hooks. */
function escaped(word: string): string {
  return word.replaceAll('$', () => '$$');
}

/** Kubernetes ignores the image's ENTRYPOINT and CMD once a container has a `command`. */
function imageCommand(
  container: Located<Fields>,
  imageOf: PolicySource['imageOf'],
): readonly string[] {
  const image = imageOf(requiredField(container, 'image'));
  const hasArguments = optionalList(container, 'args').length > 0;
  const words = [...entrypointOf(image), ...(hasArguments ? [] : image.command)];
  if (words.length === 0 && !hasArguments) {
    throw invalid(container, 'a command, as the image names none');
  }
  return words.map(escaped);
}
