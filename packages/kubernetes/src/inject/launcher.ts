/**
 * Keeps containers with hidden output from blocking. Kata's agent answers a refused read with no
 * bytes, both runtimes treat that as the end of the stream, and the container's pipe fills up. So
 * its command, exec probes and exec hooks run through a launcher that the initializer writes. The
 * launcher redirects the output to /dev/null and replaces itself with the program.
 */
import { isDeepStrictEqual } from 'node:util';
import { asText, invalid, optionalList, requiredField } from '../fields.ts';
import type { Fields, Located } from '../fields.ts';
import { entrypointOf } from '../images/configuration.ts';
import { LAUNCHER_PATH } from '../names.ts';
import { mapIn } from '../pods.ts';
import type { PolicySource } from '../policy/subject.ts';
import type { Injector, PodDraft } from './injector.ts';

/**
 * The launcher ignores its first argument. It records whether the rest is the owner's or a copy
 * from the image, so that a later run picks up the entrypoint of a new image.
 */
const FROM_OWNER = '--';
const FROM_IMAGE = '--from-image';

/** Fields of a container that can have a `command` that runs beside its main process. */
const EXEC_PATHS: readonly (readonly string[])[] = [
  ['startupProbe', 'exec'],
  ['readinessProbe', 'exec'],
  ['livenessProbe', 'exec'],
  ['lifecycle', 'postStart', 'exec'],
  ['lifecycle', 'preStop', 'exec'],
];

/** Adds the launcher to containers with hidden output, and removes it from all others. */
export const launcher: Injector = { inject };

function inject({ applications, source, isEnforced }: PodDraft): void {
  for (const container of applications) {
    const isHidden = isEnforced && !source.logs.has(container.value.name);
    for (const keys of [[], ...EXEC_PATHS]) {
      const owner = keys.reduce<Located<Fields>>((parent, key) => mapIn(parent, key), container);
      const before = optionalList(owner, 'command').map((item) => asText(item));
      // Kubernetes treats an empty `command` like a missing one.
      const isFromImage = before[0] === LAUNCHER_PATH && before[1] === FROM_IMAGE;
      let command = isFromImage ? [] : withoutLauncher(before);
      if (isHidden && command.length > 0) command = [LAUNCHER_PATH, FROM_OWNER, ...command];
      else if (isHidden && keys.length === 0) command = imageCommand(container, source.imageOf);
      if (!isDeepStrictEqual(command, before)) Object.assign(owner.value, { command });
    }
  }
}

/** Whether the container's command starts with the launcher. */
export function usesLauncher(container: Located<Fields>): boolean {
  return optionalList(container, 'command')[0]?.value === LAUNCHER_PATH;
}

/** The command that the launcher runs. */
export function withoutLauncher<Word>(command: readonly Word[]): readonly Word[] {
  return command[0] === LAUNCHER_PATH ? command.slice(2) : command;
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
  // The kubelet expands $(NAME) and $$ in a pod's command, but not in an image's.
  const escaped = words.map((word) => word.replaceAll('$', () => '$$'));
  return [LAUNCHER_PATH, FROM_IMAGE, ...escaped];
}
