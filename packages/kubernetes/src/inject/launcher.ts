/**
 * Runs commands through a launcher that the initializer writes. A launcher takes one or both of
 * these steps, and then replaces itself with the program:
 *
 * - It checks the container's /etc/hosts; see hosts-check.ts.
 * - It redirects hidden output to /dev/null, also that of exec probes and hooks. Kata's agent
 *   answers a refused read with no bytes, both runtimes treat that as the end of the stream, and
 *   the container's pipe would fill up.
 */
import { isDeepStrictEqual } from 'node:util';
import { asText, invalid, optionalList, requiredField } from '../fields.ts';
import type { Fields, Located } from '../fields.ts';
import { entrypointOf } from '../images/configuration.ts';
import { LAUNCHERS, type LauncherSteps } from '../names.ts';
import { mapIn } from '../pods.ts';
import type { PolicySource } from '../policy/subject.ts';
import { checksHostsOf } from './hosts-check.ts';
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

/** Adds the launcher that each command needs, and removes any other. */
export const launcher: Injector = { inject };

function inject(pod: PodDraft): void {
  const { applications, source, isEnforced } = pod;
  for (const container of applications) {
    const discardsOutput = isEnforced && !source.logs.has(container.value.name);
    for (const keys of [[], ...EXEC_PATHS]) {
      const isMain = keys.length === 0;
      // Only at the start: afterwards the file is the application's to change.
      const path = pathOf({ checksHosts: isMain && checksHostsOf(pod, container), discardsOutput });
      const owner = keys.reduce<Located<Fields>>((parent, key) => mapIn(parent, key), container);
      const before = optionalList(owner, 'command').map((item) => asText(item));
      // Kubernetes treats an empty `command` like a missing one.
      const isFromImage = LAUNCHERS.has(before[0]) && before[1] === FROM_IMAGE;
      let command = isFromImage ? [] : withoutLauncher(before);
      if (path !== undefined && command.length > 0) command = [path, FROM_OWNER, ...command];
      else if (path !== undefined && isMain) {
        command = [path, FROM_IMAGE, ...imageCommand(container, source.imageOf)];
      }
      if (!isDeepStrictEqual(command, before)) Object.assign(owner.value, { command });
    }
  }
}

/** Whether the container's command starts with a launcher. */
export function usesLauncher(container: Located<Fields>): boolean {
  return LAUNCHERS.has(optionalList(container, 'command')[0]?.value);
}

/** The command that the launcher runs. */
export function withoutLauncher<Word>(command: readonly Word[]): readonly Word[] {
  return LAUNCHERS.has(command[0]) ? command.slice(2) : command;
}

/** Undefined if there is no step to take. */
function pathOf(steps: LauncherSteps): string | undefined {
  const found = [...LAUNCHERS].find(([, one]) => isDeepStrictEqual(one, steps));
  return found && String(found[0]);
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
  return words.map((word) => word.replaceAll('$', () => '$$'));
}
