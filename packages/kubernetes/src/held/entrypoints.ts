/** Even without a guest policy, the launcher needs the entrypoints of some images. */
import { optionalList, containersOf } from '../fields.ts';
import { isOwnContainer } from '../inject/index.ts';
import { LOGS } from '../inject/launcher.ts';
import { parseLaunch } from '../launcher/command.ts';
import { objectsOf } from '../objects/objects.ts';
import { findPods, textIn } from '../objects/pods.ts';
import { contentsOf, type HeldKeys } from '../policy/contents.ts';
import { attempt } from '../report.ts';
import type { Source } from '../yaml/source.ts';
import { heldIn, secretsIn } from './secrets.ts';
import { secretVariables, variablesToFill } from '../inject/secret-uses.ts';

/** The images of the containers that need the launcher, and have no command of their own. */
export function imagesForLauncher(
  sources: readonly Source[],
  namespace: string,
  external: readonly HeldKeys[] = [],
  encryptsLogs: boolean = false,
): readonly string[] {
  // The transformation reports malformed objects.
  const ignore = (): undefined => undefined;
  const objects = objectsOf(sources, ignore);
  const held = [...secretsIn(objects, namespace, ignore), ...external].filter(
    (one) => one.held.size > 0,
  );
  if (held.length === 0 && !encryptsLogs) return [];
  const readable = objects.filter((one) => attempt(ignore, () => contentsOf([one], namespace)));
  const [contentsIn, findHeldIn] = [contentsOf(readable, namespace, external), heldIn(held)];
  const images = findPods(objects, namespace, ignore).confidential.flatMap((pod) => {
    const [contents, findHeld] = [contentsIn(pod.namespace), findHeldIn(pod.namespace)];
    const wanted = (): readonly string[] =>
      containersOf(pod.spec)
        .filter((container) => {
          const command = optionalList(container, 'command').map(({ value }) => value);
          if (command.length > 0 && parseLaunch(command)?.isFromImage !== true) return false;
          const isShown =
            isOwnContainer(container.value) ||
            LOGS.read({ pod })?.has(textIn(container, 'name') ?? '');
          if (encryptsLogs && isShown !== true) return true;
          const variables = secretVariables(container, contents);
          const isHeld = variables.some(({ secret, key }) => findHeld(secret)?.has(key));
          return isHeld || variablesToFill(container).size > 0;
        })
        .flatMap((container) => textIn(container, 'image') ?? []);
    return attempt(ignore, wanted) ?? [];
  });
  return [...new Set(images)];
}
