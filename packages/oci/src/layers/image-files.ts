/**
 * Finds a file in an image's layers as a container would see it: later layers win, whiteouts hide
 * files, and links resolve within the image.
 */
import { posix } from 'node:path';
import { malformed } from '../json.ts';
import type { LayerFact, LayerFacts } from './layer.ts';
import { LINKS_MAX } from '../limits.ts';
import { plainPath } from './tar.ts';

/** Queries a layer (0 is the lowest) for these paths. */
export type AskLayer = (layer: number, wanted: readonly string[]) => Promise<LayerFacts>;

/** An image's `/etc/passwd` and `/etc/group`; undefined if missing. */
export interface UserFiles {
  readonly passwd: string | undefined;
  readonly group: string | undefined;
}

const PASSWD = 'etc/passwd';
const GROUP = 'etc/group';
/** Queried together, so that one pass over a layer finds both files. */
const USUAL = ['', 'etc', PASSWD, GROUP];

/**
 * Starts at the top layer and reads only as many layers as needed.
 * @throws ImageError IMAGE_MALFORMED for a link loop; and whatever `ask` throws
 */
export async function readUserFiles(layerCount: number, ask: AskLayer): Promise<UserFiles> {
  const top = layerCount - 1;
  return {
    passwd: await readFile(PASSWD, top, ask),
    group: await readFile(GROUP, top, ask),
  };
}

async function readFile(
  path: string,
  top: number,
  ask: AskLayer,
  links = 0,
): Promise<string | undefined> {
  if (links > LINKS_MAX) throw malformed(`/${path}`, `at most ${LINKS_MAX} links`, 'more');
  for (const place of placesOf(path).slice(1)) {
    const found = await find(place, top, ask);
    if (found === undefined) return undefined;
    const { fact, layer } = found;
    const rest = path.slice(place.length);
    if (fact.kind === 'link') {
      const target = posix.resolve('/', posix.dirname(place), fact.target);
      return readFile(plainPath(target + rest), top, ask, links + 1);
    }
    // A hard link has the content from when it was made; later layers may change the target.
    if (fact.kind === 'same') return readFile(plainPath(fact.target), layer, ask, links + 1);
    if (fact.kind === 'file') return rest === '' ? fact.text : undefined;
  }
  return undefined;
}

/** The entry from the highest layer that affects a path; undefined if there is none. */
async function find(
  path: string,
  top: number,
  ask: AskLayer,
): Promise<{ readonly fact: LayerFact; readonly layer: number } | undefined> {
  const places = placesOf(path);
  for (let layer = top; layer >= 0; layer -= 1) {
    const facts = await ask(layer, USUAL.includes(path) ? USUAL : places);
    const fact = facts.get(path);
    if (fact !== undefined) return fact.kind === 'removed' ? undefined : { fact, layer };
    const isHidden = places.some((place) => {
      const above = facts.get(place);
      return above !== undefined && (above.kind !== 'directory' || above.opaque);
    });
    if (isHidden) return undefined;
  }
  return undefined;
}

/** A path with all its parents, the root first. */
function placesOf(path: string): readonly string[] {
  const parts = path === '' ? [] : path.split('/');
  return ['', ...parts.map((_part, index) => parts.slice(0, index + 1).join('/'))];
}
