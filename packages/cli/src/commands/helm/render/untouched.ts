/** The objects of earlier revisions that an upgrade leaves as they are. */
import { podOf, titleOf, type KubeObject } from '../../../kubernetes/objects.ts';
import { isOn } from '../arguments.ts';
import { Document, isData, ofKind } from './documents.ts';
import { matches } from './local-api.ts';
import type { Rendering } from './renderer.ts';
import type { Run } from './run.ts';

/** What the cluster will have in place of the rendered objects, and besides them. */
export interface Untouched {
  /** The earlier versions of hooks that do not run, by the ID of the rendered document. */
  readonly hooks: ReadonlyMap<string, Document>;
  readonly kept: readonly Document[];
}

/** Starts the names of the files with kept objects. No chart's name has parentheses. */
const KEPT = '(kept)/';

function annotation({ metadata }: KubeObject, key: string): string {
  return String(metadata.annotations?.[`helm.sh/${key}`] ?? '').toLowerCase();
}

/** Whether Helm creates the objects of a document, and does not delete them at once. */
export function isLasting(document: Document): boolean {
  if (!document.text.includes('helm.sh/hook')) return true;
  return document.objects.every((one) => {
    const events = annotation(one, 'hook');
    const isDeleted = annotation(one, 'hook-delete-policy').includes('hook-succeeded');
    return events === '' || (/install|upgrade/.test(events) && !isDeleted);
  });
}

/**
 * Of the hooks, only Secrets and ConfigMaps count. The pods of a finished hook never start again,
 * and must not stay approved.
 */
export async function untouchedBy(run: Run, rendering: Rendering): Promise<Untouched> {
  const { helm, given, session } = run.job;
  const { documents, scenario, lookups } = rendering;
  const hooks = new Map<string, Document>();
  const kept: Document[] = [];
  const runs = (hook: KubeObject): boolean =>
    annotation(hook, 'hook') === '' ||
    (annotation(hook, 'hook').includes(scenario.isUpgrade ? 'upgrade' : 'install') &&
      !isOn(given, '--no-hooks'));
  const stays = async (object: KubeObject): Promise<boolean> => {
    if (annotation(object, 'hook') !== '') {
      const isNamed = documents.some(({ text }) => text.includes(object.metadata.name));
      return isData(object) && (isNamed || lookups.some((one) => matches(one, object)));
    }
    if (annotation(object, 'resource-policy').trim() !== 'keep') return false;
    // Deleting a kept workload is the only way to retire it.
    return podOf(object) === undefined || (await session.steps.live([object])).length > 0;
  };
  for (const earlier of scenario.documents) {
    const [object] = /helm\.sh\/(?:hook|resource-policy)/.test(earlier.text) ? earlier.objects : [];
    if (object === undefined) continue;
    const named = documents.filter(({ text }) => text.includes(object.metadata.name));
    const same = ofKind(named, object.kind).find(({ objects }) =>
      objects.some((one) => titleOf(one) === titleOf(object)),
    );
    if (same !== undefined && isData(object) && !same.objects.some(runs))
      hooks.set(same.id, same.withText(earlier.text));
    if (same !== undefined || !(await stays(object))) continue;
    const name = earlier.file.startsWith(KEPT) ? earlier.file : KEPT + earlier.file;
    kept.push(new Document({ name, text: earlier.text }, `${KEPT}#${kept.length}`, helm.namespace));
  }
  return { hooks, kept };
}
