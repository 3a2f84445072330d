/** With several owners, an upgrade builds only on recorded objects that approvers saw (I13). */
import { expect, it } from 'vitest';
import { reviewedPart } from '../../src/commands/helm/record.ts';
import { objectsIn, titleOf } from '../../src/kubernetes/objects.ts';
import { describeObjects } from '../../src/revisions/describe.ts';
import { reviewedIn } from '../../src/revisions/rendering.ts';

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

it('reuses exactly the objects that it shows', () => {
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
