/**
 * Writes imported secrets. One that is named by a DNS label goes beside the derived secrets. A key
 * of a held Kubernetes Secret goes only into the volumes that mount it, so that other containers
 * cannot read it.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Credentials } from '@witan/client';
import { isHeldName } from '@witan/manifest';
import { CONTENT_DIRECTORIES, FILE_MODE, importedIn, writeContent } from './contents.ts';
import type { ContentAccess, ContentDirectories, ExpectedContents } from './contents.ts';
import { isWritten, removeFile, writeOutput, type OutputDirectory } from './files.ts';

type Imported = Credentials['importedSecrets'];

/** The pod's measured volumes. */
export interface Volumes extends Pick<ContentAccess, 'modes'> {
  readonly contents: ExpectedContents;
}

/** The names of the secrets that the pod needs and has not received. */
export function missingSecrets(imported: Imported, { contents }: Volumes): readonly string[] {
  const needed = [...imported.keys(), ...heldFiles(contents).map(({ name }) => name)];
  return [...new Set(needed)].filter((name) => imported.get(name) === undefined);
}

/**
 * Writes the files whose values have changed, and removes those of deleted secrets.
 *
 * @throws InitializerError INITIALIZER_OUTPUT_FAILED, INITIALIZER_GROUP_FORBIDDEN
 */
export async function writeImported(
  imported: Imported,
  { contents, modes }: Volumes,
  output: OutputDirectory,
  isRenewal: boolean,
  directories: ContentDirectories = CONTENT_DIRECTORIES,
): Promise<void> {
  for (const [name, current] of imported) {
    if (isHeldName(name)) continue;
    const content = current?.secret.expose();
    const file = content && ({ name: `secrets/${name}`, content, mode: 0o400 } as const);
    if (file === undefined) await removeFile(join(output.directory, 'secrets', name));
    else if (!(await isWritten(output.directory, [file]))) await writeOutput(output, [file]);
  }
  for (const { volume, path, name } of heldFiles(contents)) {
    // During a rollout, the manifest may no longer grant what this pod was generated with.
    if (!imported.has(name)) continue;
    const directory = join(directories.checked, volume);
    // Only Witan's own containers mount it; a renewer that the owner runs does not.
    if (isRenewal && !existsSync(directory)) continue;
    const content = imported.get(name)?.secret.expose();
    const mode = modes?.get(volume)?.get(path) ?? FILE_MODE;
    if (content === undefined) await removeFile(join(directory, path));
    else if (!(await isWritten(directory, [{ name: path, content }]))) {
      await writeContent(join(directory, path), content, mode, output.group);
    }
  }
}

function heldFiles(contents: ExpectedContents) {
  return [...contents].flatMap(([volume, files]) =>
    [...files].flatMap(([path, expected]) => {
      const name = importedIn(expected);
      return name === undefined ? [] : [{ volume, path, name }];
    }),
  );
}
