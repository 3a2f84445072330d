/** The objects that a revision records of a Helm chart. */
import { toYaml, type DeploymentFile } from '@witan/kubernetes';
import type { Fields } from '../applications/parts.ts';
import { hasContainers, isKind, objectsIn, type KubeObject } from '../kubernetes/objects.ts';
import { jsonOf, readJson } from './details.ts';
import type { Revision } from './revision.ts';
import { RENDERING_FILE, type Revisions } from './store.ts';

/** A rendering without its held values. */
export interface RecordedRendering {
  /** The contents of Chart.yaml. */
  readonly metadata: Fields;
  readonly files: readonly DeploymentFile[];
  /** Objects of earlier revisions that Helm leaves in place. */
  readonly kept: readonly DeploymentFile[];
}

const ANY = Number.MAX_SAFE_INTEGER;

/** @returns undefined for a revision that 0.3.0 or `witan deploy` made */
export async function renderingOf(
  revisions: Revisions,
  revision: Revision | undefined,
): Promise<RecordedRendering | undefined> {
  const bytes = revision && (await revisions.files(revision, RENDERING_FILE)).get(RENDERING_FILE);
  return (
    bytes &&
    readJson(bytes, (field) => {
      const top = field.object();
      const filesIn = (name: string): readonly DeploymentFile[] =>
        top
          .field(name)
          .list(0, ANY)
          .map((file) => {
            const [first = '', ...lines] = file.list(1, ANY).map((line) => line.string());
            return { name: first, text: lines.join('\n') };
          });
      return {
        metadata: top.field('metadata').object().value,
        files: filesIn('files'),
        kept: filesIn('kept'),
      };
    })
  );
}

/** Each file is a list of its name and its lines, so that revisions share unchanged chunks. */
export function packRendering({ metadata, files, kept }: RecordedRendering): Uint8Array {
  const linesOf = ({ name, text }: DeploymentFile): readonly string[] => [
    name,
    ...text.split('\n'),
  ];
  return jsonOf({ metadata, files: files.map(linesOf), kept: kept.map(linesOf) });
}

/** Without comments and other text that the approvers' view of the objects does not show. */
export function asShown(rendering: RecordedRendering, namespace: string): RecordedRendering {
  const rewrite = (file: DeploymentFile): DeploymentFile => ({
    name: file.name,
    text: objectsIn([file], namespace)
      .map((one) => toYaml(one))
      .join('---\n'),
  });
  return { ...rendering, files: rendering.files.map(rewrite), kept: rendering.kept.map(rewrite) };
}

/**
 * The objects that an upgrade builds on if one signer of several has written the record. Its pods
 * could differ from those in the manifest.
 */
export function reviewedIn(
  { files, kept }: RecordedRendering,
  namespace: string,
): readonly KubeObject[] {
  const isReused = (one: KubeObject): boolean =>
    isKind(one, 'ConfigMap', 'Secret') ||
    one.metadata.annotations?.['helm.sh/resource-policy'] !== undefined;
  return objectsIn([...files, ...kept], namespace).filter(
    (one) => isReused(one) && !hasContainers(one),
  );
}
