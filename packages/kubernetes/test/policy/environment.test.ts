/** Environment variables as a real kubelet sets them; `npm run test:kubelet` found these cases. */
import { describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { imagesOfDeployment, knownImages, readSources } from '../../src/index.ts';
import { readReachable } from '@witan/oci';
import { IMAGE, transform } from '../support/deployments.ts';
import { guestsOf } from '../support/guest.ts';

const IMAGES = { [IMAGE]: { Cmd: ['/app'], Env: ['PATH=/bin'] } };
const SETTINGS = {
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name: 'settings' },
  data: { TEXT: '\uFEFFa' },
  binaryData: { BINARY: 'gIGCgw==' },
};
const POD_IP = { name: 'A', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } };

function job(container: object, more: object = {}): string {
  const containers = [{ name: 'app', image: IMAGE, ...container }];
  const template = {
    metadata: { annotations: { 'witan.dev/logs': '*', 'witan.dev/check-hosts': 'false' } },
    spec: { runtimeClassName: 'kata-qemu-snp', restartPolicy: 'Never', containers },
  };
  const top = { apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'job' } };
  return `${stringify(SETTINGS)}---\n${stringify({ ...top, spec: { ...more, template } })}`;
}

async function policyOf(container: object, more: object = {}) {
  const [guest] = await guestsOf(job(container, more), IMAGES);
  return guest?.policy.containers['app'];
}

async function warningsOf(container: object): Promise<readonly string[] | undefined> {
  const text = job(container);
  const wanted = imagesOfDeployment(readSources([{ name: 'a', text }]));
  const { images } = await readReachable(wanted, knownImages(JSON.stringify(IMAGES), 'images'));
  return transform(text, { images }).workloads[0]?.warnings;
}

describe('a ConfigMap', () => {
  const binary = { name: 'settings', key: 'BINARY' };

  it('gives its data byte for byte, and never its binaryData', async () => {
    const policy = await policyOf({
      envFrom: [{ configMapRef: { name: 'settings' } }],
      env: [{ name: 'B', valueFrom: { configMapKeyRef: { ...binary, optional: true } } }],
    });
    expect(policy?.environment).toEqual(['PATH=/bin', 'TEXT=\uFEFFa']);
  });

  it('cannot give a required variable from binaryData', async () => {
    const env = [{ name: 'B', valueFrom: { configMapKeyRef: binary } }];
    await expect(policyOf({ env })).rejects.toMatchObject({ code: 'KUBERNETES_FIELD_INVALID' });
  });
});

describe('the index of a Job', () => {
  const INDEX = '$(JOB_COMPLETION_INDEX)';
  const container = {
    args: [INDEX],
    env: [{ name: 'EARLIER', value: INDEX }],
    startupProbe: { exec: { command: ['/probe', INDEX] } },
  };

  it('is the last entry of env in an indexed Job', async () => {
    expect(await policyOf(container, { completionMode: 'Indexed' })).toMatchObject({
      arguments: [[{ variable: 'JOB_COMPLETION_INDEX' }]],
      environment: ['PATH=/bin', `EARLIER=${INDEX}`],
      fromHost: [{ name: 'JOB_COMPLETION_INDEX', optional: false }],
      commands: [['/probe', '']],
    });
  });

  it('is not set in any other', async () => {
    expect(await policyOf(container)).toMatchObject({ arguments: [INDEX], fromHost: [] });
  });
});

describe('a reference to a value of the cluster', () => {
  const reference = { name: 'B', value: '$(A)' };

  it.each([
    ['is redefined later', [POD_IP, reference, { name: 'A', value: 'x' }]],
    ['is extended in place', [POD_IP, { name: 'A', value: '$(A):80' }]],
    ['takes its own name from a Service', [{ name: 'DB_PORT', value: '$(DB_PORT)' }]],
  ])('is refused if the variable %s', async (_what, env) => {
    await expect(policyOf({ env })).rejects.toMatchObject({ code: 'KUBERNETES_FIELD_INVALID' });
  });

  it('is refused if a Service could replace the image’s value before it is redefined', async () => {
    const text = job({ env: [{ name: 'DB_PORT', value: '$(DB_PORT)/a' }] });
    const guests = guestsOf(text, { [IMAGE]: { Cmd: ['/app'], Env: ['DB_PORT=1'] } });
    await expect(guests).rejects.toMatchObject({ code: 'KUBERNETES_FIELD_INVALID' });
  });

  it('is accepted if the same definition is repeated', async () => {
    const policy = await policyOf({ env: [POD_IP, reference, POD_IP] });
    expect(policy?.environment).toContainEqual(['B=', { variable: 'A' }]);
  });

  it('is empty in a probe', async () => {
    const livenessProbe = { exec: { command: ['/probe', '--ip=$(A)'] } };
    expect((await policyOf({ env: [POD_IP], livenessProbe }))?.commands).toEqual([
      ['/probe', '--ip='],
    ]);
  });
});

describe('generate warns of', () => {
  const absent = { name: 'absent', optional: true };

  it.each([
    ['ConfigMap absent', { envFrom: [{ configMapRef: absent }] }],
    [
      'ConfigMap absent',
      { env: [{ name: 'A', valueFrom: { configMapKeyRef: { ...absent, key: 'k' } } }] },
    ],
  ])('%s', async (text, container) => {
    expect(await warningsOf(container)).toEqual([expect.stringContaining(text)]);
  });

  const seenByHost: unknown = expect.stringContaining('the host sees and can change');

  it('Secret absent, whose variables the host also sees', async () => {
    const warnings = await warningsOf({ envFrom: [{ secretRef: absent }] });
    expect(warnings).toEqual([expect.stringContaining('Secret absent is not in'), seenByHost]);
  });

  it('a reference to an optional variable that the image also sets', async () => {
    const env = [{ name: 'PATH', valueFrom: { secretKeyRef: { ...absent, key: 'k' } } }];
    const warning: unknown = expect.stringContaining('$(PATH) refers to an optional Secret key');
    expect(await warningsOf({ env, args: ['$(PATH)'] })).toContainEqual(warning);
    expect(await warningsOf({ env })).not.toContainEqual(warning);
  });

  it('nothing that the policy can allow', async () => {
    const warnings = await warningsOf({
      envFrom: [{ configMapRef: { name: 'settings', optional: true } }],
      env: [{ name: 'A', valueFrom: { secretKeyRef: { ...absent, key: 'k' } } }],
    });
    expect(warnings).toEqual([seenByHost]);
  });
});
