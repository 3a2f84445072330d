/** The root package.json defines the version. This derives every other file that states it. */
import { listFiles, listPackages, readJson, readText } from '../gates/files.ts';

/** Paths, and the place of the version in their text. */
const PLACES: readonly (readonly [RegExp, RegExp])[] = [
  [/^packages\/(cli|coordinator)\/src\/version\.ts$/, /(?<=VERSION = ')[^']+/],
  [/^deploy\/helm-witan\/plugin\.yaml$/, /(?<=^version: )\S+/m],
  [
    /^(deploy\/examples|test\/kubernetes|chaos\/suite)\/.*\.(ts|yaml)$/,
    /(?<=localhost\/witan\/cli(?::|', tag: '))\d[\w.-]+/g,
  ],
  // The lock file's own version, and that of each entry outside node_modules.
  [
    /^package-lock\.json$/,
    /(?<=^(?: {4}"(?!.*node_modules\/).*": )?\{\n(?: +"name": .*\n)? +"version": ")[^"]+/gm,
  ],
];

/** The new text of each file that states another version, by its path. */
export function outdatedVersions(root: string): ReadonlyMap<string, string> {
  const { version } = (readJson(root, 'package.json') ?? {}) as { version?: string };
  const outdated = new Map<string, string>();
  if (version === undefined) return outdated;
  const manifests = [...listPackages(root).values()].map((folder) => `${folder}/package.json`);
  for (const file of listFiles(root)) {
    const place = manifests.includes(file)
      ? /(?<=^ {2}"version": ")[^"]+/m
      : PLACES.find(([path]) => path.test(file))?.[1];
    if (place === undefined) continue;
    const text = readText(root, file);
    const current = text.replace(place, version);
    if (current !== text) outdated.set(file, current);
  }
  return outdated;
}
