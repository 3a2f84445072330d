/** With several owners, an upgrade builds only on recorded objects that approvers saw (I13). */
import { expect, it } from 'vitest';
import { NO_PART } from '../../src/applications/parts.ts';
import { reviewedPart } from '../../src/commands/helm/record.ts';
import { objectsIn, titleOf } from '../../src/kubernetes/objects.ts';
import { describeObjects, describeRendering } from '../../src/revisions/describe.ts';
import { asShown, packRendering, reviewedIn } from '../../src/revisions/rendering.ts';
import { RENDERING_FILE, Revisions } from '../../src/revisions/store.ts';
import { revisionOfPart } from '../../src/rollout/recorded.ts';

const KEEP = 'helm.sh/resource-policy: keep';
const object = (kind: string, rest = '', annotations = ''): string =>
  `apiVersion: v1\nkind: ${kind}\n` +
  `metadata: { name: a, annotations: { ${annotations} } }\n${rest}\n`;
const rendering = (...texts: readonly string[]) => ({
  metadata: {},
  files: [],
  kept: [{ name: 'all.yaml', text: texts.join('---\n') }],
});

it('shows each changed field, and decodes Secrets', () => {
  const objects = (text: string) =>
    reviewedIn(
      rendering(object('ConfigMap'), object('Secret', `data: { a: ${btoa(text)} }`)),
      'shop',
    );
  expect(describeObjects(objects('old'), objects('new\n'))).toEqual([
    String.raw`Recorded Secret shop/a added: data.a="new\n"`,
    'Recorded Secret shop/a removed: data.a="old"',
  ]);
});

it('shows every object and field that witan helm leave installs', async () => {
  const revisions = new Revisions('shop', undefined);
  const record = (text: string) => {
    const packed = packRendering({ metadata: {}, files: [{ name: 'a', text }], kept: [] });
    const files = revisions.addFiles(new Map([[RENDERING_FILE, packed]]));
    return revisions.add({ ...revisionOfPart(revisions, NO_PART, new Map()), files });
  };
  const before = record(object('Pod', 'spec.hostPID: true'));
  const after = record(object('Pod', 'spec: { hostPID: true, containers: [{}] }'));
  expect(await describeRendering(revisions, before, after)).toContain(
    'Recorded Pod /a added: spec.hostPID=true, spec.containers.0={}',
  );
  const commented = rendering(object('Pod', '# unseen'), object('Service'));
  const { kept } = asShown(commented, 'shop');
  expect(objectsIn(kept, 'shop')).toEqual(objectsIn(commented.kept, 'shop'));
  expect(kept[0]?.text).not.toContain('unseen');
});

it('reuses only data and kept objects without pods', () => {
  const recorded = rendering(
    object('ConfigMap'),
    object('PersistentVolumeClaim', '', KEEP),
    object('Service'),
    object('Pod', 'spec: { containers: [] }', KEEP),
  );
  const shown = reviewedIn(recorded, 'shop');
  expect(shown.map(titleOf)).toEqual(['ConfigMap shop/a', 'PersistentVolumeClaim shop/a']);
  expect(objectsIn(reviewedPart(recorded, 'shop'), 'shop')).toEqual(shown);
});
