/** Applications get the values of their placeholders, and the files that are bound for them. */
import { isObject, fieldsOf } from '@witan/core';
import { isFreeForm } from '../host-inputs.ts';
import { COPY_COMMAND } from '../inject/volumes/directory-copier.ts';
import { IMPORTED } from '../inject/volumes/pinned-contents.ts';
import { parseLaunch } from '../launcher/command.ts';
import { boundVolumeOf, FILE_NAME, FILE_PREFIX } from '../launcher/files.ts';
import { hasPlaceholder, keysIn, VARIABLES_PATH } from '../launcher/placeholders.ts';
import { COPIER_NAME, INITIALIZER_NAME, RENEWER_NAME } from '../objects/names.ts';
import type { ContainerPolicy, PolicyText } from '../policy/document.ts';
import { isRequired, isWritable, ofApplications, ofContainer, READ_ONLY } from './condition.ts';
import { resolvedMounts, unless, type Guest, type Problems } from './condition.ts';

/** An application must never take a placeholder, which everyone knows, for its password. */
export function placeholderProblems({ pod, settings }: Guest): Problems {
  return ofApplications(pod, (container) => {
    const entries = container.environment.filter((text) => hasPlaceholder(literalOf(text)));
    const names = entries.map((text) => literalOf(text).replace(/=.*/s, ''));
    const commands: readonly (readonly PolicyText[])[] = [
      container.arguments,
      ...container.commands,
    ];
    const filled = commands.filter((words) => words.map(literalOf).some(hasPlaceholder));
    const keys = [...entries, ...filled.flat()].map(literalOf).flatMap(keysIn);
    if (entries.length === 0 && filled.length === 0) return [];
    const mount = container.mounts[VARIABLES_PATH];
    const files = filesOf(settings, mount?.memory);
    const within = resolvedMounts(container).filter(([path]) =>
      `${path}/`.startsWith(`${VARIABLES_PATH}/`),
    );
    const hasValues =
      isRequired(mount, READ_ONLY) &&
      within.length === 1 &&
      keys.every(({ secret, key }) => isValue(files[`${secret}/${key}`]));
    const unfilled = names.filter((name) =>
      commands.some((words) => parseLaunch(words)?.variables.includes(name) !== true),
    );
    return [
      ...unless(hasValues, `lacks the values of its Secrets at ${VARIABLES_PATH}`),
      ...unfilled.map((name) => `gets a placeholder in ${name}`),
      ...unless(
        filled.every((words) => parseLaunch(words)?.fillsArguments),
        'gets a placeholder in a command',
      ),
      ...(hasHeldFile(files) ? leakProblems(container) : []),
    ];
  });
}

/** The host could put a placeholder into its own value, and so send a secret to the wrong place. */
function leakProblems({ arguments: words, environment, fromHost }: ContainerPolicy): Problems {
  const launch = parseLaunch(words);
  const isFilled = (text: PolicyText): boolean =>
    launch?.variables.includes(literalOf(text).replace(/=.*/s, '')) === true;
  const texts = [
    ...environment.filter(isFilled),
    ...(launch?.fillsArguments ? launch.command : []),
  ];
  const used = texts.flat().flatMap((part) => (typeof part === 'string' ? [] : [part.variable]));
  return fromHost
    .filter(({ name, form }) => isFreeForm(form) && (used.includes(name) || isFilled(name)))
    .map(
      ({ name }) =>
        `combines a held Secret with $(${name}), whose value the host chooses; ` +
        'take that value from a ConfigMap or Secret in the files',
    );
}

/** The agent follows links when it binds a file, so no application may be able to plant one. */
export function boundFileProblems({ pod, settings }: Guest): Problems {
  const words = pod.containers[COPIER_NAME]?.arguments.slice(COPY_COMMAND.length) ?? [];
  const targets = words.filter((_word, index) => index % 2 === 1).map(String);
  const isPlain = (target: string): boolean =>
    new RegExp(`^(?:(?!${FILE_PREFIX})[a-z0-9-]+|${FILE_PREFIX}[0-9a-f]+/${FILE_NAME})$`).test(
      target,
    );
  const writers = Object.entries(pod.containers)
    .filter(([name]) => ![INITIALIZER_NAME, RENEWER_NAME, COPIER_NAME].includes(name))
    .flatMap(([name, { mounts }]) =>
      Object.entries(mounts)
        .filter(([, one]) => one.memory?.startsWith(FILE_PREFIX) === true && isWritable(one))
        .flatMap(([path]) => ofContainer(name, [`can replace the mounted file in ${path}`])),
    );
  return [
    ...writers,
    ...Object.keys(fieldsOf(settings['contents']))
      .filter(
        (name) => name.startsWith(FILE_PREFIX) && !isValue(filesOf(settings, name)[FILE_NAME]),
      )
      .map((name) => `the volume ${name} has no verified file`),
    ...ofContainer(COPIER_NAME, unless(targets.every(isPlain), 'copies to an unexpected path')),
    ...ofApplications(pod, (container) =>
      resolvedMounts(container)
        .filter(([, one]) => isWritable(one) && hasHeldFile(filesOf(settings, boundVolumeOf(one))))
        .map(([path]) => `can change the held Secret at ${path}`),
    ),
  ];
}

function filesOf(settings: Guest['settings'], volume: string | undefined): Guest['settings'] {
  const { contents } = settings;
  const files = isObject(contents) && volume !== undefined ? contents[volume] : undefined;
  return fieldsOf(files);
}

/** Unlike a link, which leads to a file of the host. */
function isValue(entry: unknown): boolean {
  return typeof entry === 'string' && !entry.startsWith('link:');
}

function hasHeldFile(files: Guest['settings']): boolean {
  return Object.values(files).some((one) => String(one).startsWith(IMPORTED));
}

/** Without the values of the host. */
function literalOf(text: PolicyText): string {
  return [text]
    .flat()
    .filter((part) => typeof part === 'string')
    .join('');
}
