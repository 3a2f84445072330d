/** Runs the commands and roles of docs/deploy/pipelines.md. The tests build on each other. */
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { isInstalled } from '../../../packages/kubernetes/test/support/api-server.ts';
import { blockWith, IMAGE, Pipeline, succeeds } from '../../helm/pipeline.ts';
import { missingFor } from '../../helm/programs.ts';

const missing = [
  ...missingFor(),
  ...['helm', 'vault', 'jq'].filter((one) => !isInstalled(one)),
  ...(process.env['WITAN_LONG_TESTS'] === '1' ? [] : ['WITAN_LONG_TESTS=1']),
];
const needed = skipUnless(missing.length === 0, `this needs ${missing.join(', ')}`);
const [UPGRADE, DEPLOY] = [blockWith('helm upgrade').trim(), blockWith('witan deploy').trim()];

const objects = (name: string, version: string, password: string): string => `
---
apiVersion: v1
kind: Secret
metadata: { name: ${name} }
data: { PASSWORD: ${password} }
---
apiVersion: v1
kind: Service
metadata: { name: ${name} }
spec: { selector: { app: ${name} }, ports: [{ port: 80 }] }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: ${name} }
spec:
  selector: { matchLabels: { app: ${name} } }
  template:
    metadata: { labels: { app: ${name} } }
    spec:
      containers:
        - name: app
          image: ${IMAGE}
          env: [{ name: VERSION, value: ${version} }]
          envFrom: [{ secretRef: { name: ${name} } }]
`;
const RANDOM = '(randAlphaNum 20 | b64enc)';
const TEMPLATE = `
{{- $old := (lookup "v1" "Secret" "shop" "shop").data | default dict }}
{{- $password := .Values.password | b64enc | default $old.PASSWORD | default ${RANDOM} }}
${objects('shop', '{{ .Values.version }}', '{{ $password }}')}
{{- if .Values.worker }}${objects('worker', 'v1', `{{ ${RANDOM} }}`)}{{ end }}
{{- if .Values.url }}${objects('url', 'v1', '{{ print "db://" (b64dec $password) | b64enc }}')}
{{- end }}`;

describe('a pipeline with a deploy key', { ...needed, timeout: 400_000 }, () => {
  let pipeline: Pipeline;
  let generated: string | undefined;
  const manifest = (): Promise<string> => succeeds(pipeline.owner('witan manifest'));

  beforeAll(async () => {
    pipeline = new Pipeline();
    await pipeline.start();
    pipeline.commit('chart/Chart.yaml', '{ apiVersion: v2, name: shop, version: 1.0.0 }');
    pipeline.commit('chart/values.yaml', 'password: ""');
    pipeline.commit('chart/templates/all.yaml', TEMPLATE);
    pipeline.commit('values.yaml', 'version: v1');
    const first =
      '--reference-values values.json --owner alice.pub.pem --endpoint $WITAN_ENDPOINTS';
    await succeeds(pipeline.owner(`${UPGRADE} --install --hold-secrets ${first}`));
    await pipeline.grant();
    await pipeline.publishValues();
    generated = (await pipeline.pod())['PASSWORD'];
  }, 600_000);
  afterAll(() => pipeline.stop());

  it('upgrades a release, and keeps its generated password', async () => {
    expect(generated).toMatch(/^\w{20}$/);
    pipeline.commit('values.yaml', 'version: v2');
    const output = await succeeds(pipeline.job(`${UPGRADE} --wait`));
    expect(await pipeline.pod()).toMatchObject({ VERSION: 'v2', PASSWORD: generated });
    expect(output).not.toMatch(/forbidden/i);
  });

  it('replaces the password, and restores it with a rollback', async () => {
    await succeeds(pipeline.job(`${UPGRADE} --set version=v3,password=chosen-by-the-job`));
    expect(await pipeline.pod()).toMatchObject({ VERSION: 'v3', PASSWORD: 'chosen-by-the-job' });
    await succeeds(pipeline.job(blockWith('helm rollback')));
    expect(await pipeline.pod()).toMatchObject({ VERSION: 'v2', PASSWORD: generated });
  });

  it('refuses what only owners can do, and changes nothing', async () => {
    const before = await manifest();
    const refused = {
      'witan helm uninstall shop -n shop --owner-key "$KEY"': 'only owners can uninstall',
      'witan helm leave shop -n shop --owner-key "$KEY"': 'only owners can hand',
      'witan deploy -f chart --owner-key "$KEY"': 'only owners can deploy',
      [`${UPGRADE} --application other`]: 'belongs to another application',
      [`${UPGRADE} --reuse-values`]: 'CLI_HELM_VALUES_UNAVAILABLE',
      [`${UPGRADE} --set url=true`]: 'a deploy key cannot read',
      'kubectl get secrets -n witan': 'Forbidden',
    };
    const lines = Object.keys(refused).map((line) => `if ${line}; then exit 1; fi`);
    const output = await succeeds(pipeline.job(lines.join('\n')));
    for (const text of Object.values(refused)) expect.soft(output).toContain(text);
    expect(await manifest()).toBe(before);
  });

  it('gives an owner neither its values nor its objects without consent (I13)', async () => {
    const leave = 'witan helm leave shop -n shop --owner-key "$KEY"';
    for (const line of [`${UPGRADE} --reuse-values`, leave]) {
      const { stderr } = await pipeline.owner(line);
      expect(stderr).toMatch(/added: .*="v2".*CLI_PROTECTION_DROPPED.*deployer-record/s);
    }
    const output = await succeeds(pipeline.owner(`${UPGRADE} --set version=v4`));
    expect(output).toContain('A deployer made the current revision');
  });

  it('proposes a new workload, and installs it once an owner has approved', async () => {
    const before = await manifest();
    pipeline.commit('values.yaml', '{ version: v5, worker: true }');
    const output = await succeeds(pipeline.job(`${UPGRADE} || test $? = 6`));
    expect(output).toContain('Only owners can change: workloads.worker');
    expect(await manifest()).toBe(before);
    const [, id] = /--proposal (\w+)/.exec(output) ?? [];
    const shown = await succeeds(pipeline.owner(`ID=${id}\n${blockWith('witan approve')}`));
    expect(shown).toContain('Recorded Deployment shop/worker added');
    await succeeds(pipeline.job(UPGRADE));
    expect(await pipeline.pod()).toMatchObject({ VERSION: 'v5', PASSWORD: generated });
  });

  it('deploys files, rolls them back and retires the later pods', async () => {
    pipeline.application = 'blog';
    const accepted = async (): Promise<unknown> => {
      const query = 'witan manifest | jq .workloads.shop.referenceValues';
      return JSON.parse((await pipeline.owner(query)).stdout);
    };
    pipeline.commit('objects/all.yaml', objects('blog', 'v1', btoa('the-first-password')));
    await succeeds(pipeline.owner(`${DEPLOY} --hold-secrets`));
    await pipeline.grant();
    const first = await accepted();
    pipeline.commit('objects/all.yaml', objects('blog', 'v2', btoa('the-second-password')));
    await succeeds(pipeline.job(`${DEPLOY} --replace-secret shop/shop`));
    expect(await pipeline.pod()).toMatchObject({ VERSION: 'v2', PASSWORD: 'the-second-password' });
    await succeeds(pipeline.job(blockWith('witan rollback') + blockWith('application retire')));
    expect(await accepted()).toEqual(first);
    const read = await pipeline.owner('witan secret get shop/shop/PASSWORD --owner-key "$KEY"');
    expect(read.stdout).toBe('the-first-password');
  });
});
