/** The search for a pod's further problems reports none that its own replacements cause. */
import { expect, it } from 'vitest';
import { readSources, transformDeployment } from '../../src/index.ts';
import { object, workload } from '../support/advice.ts';
import { BOUND, SETTINGS } from '../support/deployments.ts';

function problemsOf(...objects: readonly object[]): readonly string[] {
  const text = objects.map((one) => JSON.stringify(one)).join('\n---\n');
  const paths: string[] = [];
  transformDeployment(readSources([{ name: 'a.yaml', text }]), { ...SETTINGS, ...BOUND }, (error) =>
    paths.push(String(error.fields['path']).replace(/.*: (?:spec\.template\.)?/, '')),
  );
  return paths;
}

const site = (claim: object = {}, mount: object = {}, more: object = {}): object =>
  workload(
    'site',
    { 'witan.dev/encrypted-volumes': 'files' },
    { volumeMounts: [{ name: 'files', mountPath: '/files', ...mount }], ...more },
    { volumes: [{ name: 'files', persistentVolumeClaim: { claimName: 'files', ...claim } }] },
  );
const SWEEPER = object('Sweeper.example.com', 's', {
  persistentVolumeClaim: { claimName: 'files' },
});

it.each([
  ['claimName', [site(), SWEEPER]],
  ['readOnly', [site({ readOnly: true })]],
  ['mountPath', [site({}, { mountPath: 7 })]],
])('reports only %s for an encrypted volume', (field, objects) => {
  expect(problemsOf(...objects)).toEqual([expect.stringContaining(field)]);
});

it('still reports a second problem of the same pod', () => {
  expect(problemsOf(site({}, {}, { image: 'unpinned' }), SWEEPER)).toHaveLength(2);
});
