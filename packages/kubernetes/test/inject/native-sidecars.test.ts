/** The renewer as a native sidecar, the resources of Witan's containers, and modes of copies. */
import { readInitdata } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import type { Container, PodSpec } from '../../src/objects/api-types.ts';
import { IMAGE, pod, transform } from '../support/deployments.ts';
import { guestsOf, refusalsOf } from '../support/guest.ts';

const SIDECAR = `  initContainers: [{name: proxy, image: '${IMAGE}', restartPolicy: Always}]\n`;
const JOB = '  restartPolicy: Never\n';
const OWN = ['witan-initializer', 'witan-renewer'];
const NATIVE = OWN.toReversed();

const specOf = (text: string, kubernetesMinor?: number): PodSpec =>
  (parse(transform(text, { kubernetesMinor }).yaml) as { spec: PodSpec }).spec;
const names = (list: readonly Container[] = []): readonly string[] => list.map(({ name }) => name);

describe('the renewer', () => {
  it.each([
    ['1.29', pod(), 29, NATIVE, ['app']],
    ['1.29 in a Job', pod(JOB), 29, NATIVE, ['app']],
    ['1.28', pod(), 28, [OWN[0]], ['app', OWN[1]]],
    ['1.28 in a Job', pod(JOB), 28, [OWN[0]], ['app']],
    ['an unknown version', pod(), undefined, [OWN[0]], ['app', OWN[1]]],
    [
      'an unknown version, before a native sidecar',
      pod(SIDECAR),
      undefined,
      [...NATIVE, 'proxy'],
      ['app'],
    ],
  ])('has its place on %s', (_what, text, kubernetesMinor, first, main) => {
    const spec = specOf(text, kubernetesMinor);
    expect([names(spec.initContainers), names(spec.containers)]).toEqual([first, main]);
    const { yaml } = transform(text, { kubernetesMinor });
    expect(transform(yaml, { kubernetesMinor }).yaml).toBe(yaml);
    expect(transform(yaml).yaml).toBe(yaml);
  });

  it('moves when the cluster’s version changes, and comments stay', () => {
    const text = pod('    tty: true # kept\n');
    const old = transform(text, { kubernetesMinor: 28 }).yaml;
    const { yaml } = transform(old, { kubernetesMinor: 34 });
    expect(yaml).toContain('# kept');
    expect(specOf(yaml, 34)).toEqual(specOf(text, 34));
    expect(specOf(yaml, 28)).toEqual(specOf(text, 28));
  });

  it('runs before the application and, unlike the owner’s sidecars, may restart', async () => {
    const [guest] = await guestsOf(pod(SIDECAR), { [IMAGE]: { Entrypoint: ['/app'] } });
    if (guest === undefined) throw new Error('no guest');
    const { app, proxy, 'witan-renewer': renewer } = guest.policy.containers;
    expect(refusalsOf(guest)).toEqual([]);
    expect(app?.running).toContain('witan-renewer');
    expect([renewer?.neededBy, proxy?.neededBy]).toEqual([[], ['app']]);
  });

  it('is awaited by the initializer, which starts after it', () => {
    expect(specOf(pod(), 34).initContainers?.[1]?.env).toContainEqual({
      name: 'WITAN_WAIT_FOR',
      value: '/witan/workload-api.sock,/witan/ready',
    });
  });
});

describe('resources', () => {
  const own = (resources: string, minor: number): unknown => {
    const spec = specOf(pod(`    resources: ${resources}\n`), minor);
    const all = [...(spec.initContainers ?? []), ...spec.containers];
    return OWN.map((wanted) => all.find(({ name }) => name === wanted)?.resources);
  };

  it('are requested as used, and limited so that the containers start quickly', () => {
    expect(own('{requests: {cpu: 1}, limits: {cpu: 4, memory: 1Gi}}', 34)).toEqual([
      { requests: { cpu: '100m', memory: '64Mi' }, limits: { cpu: '1', memory: '256Mi' } },
      { requests: { cpu: '10m', memory: '64Mi' }, limits: { cpu: '500m', memory: '192Mi' } },
    ]);
  });

  it('keep a Guaranteed pod Guaranteed', () => {
    const both = (cpu: string, memory: string): unknown => ({
      requests: { cpu, memory },
      limits: { cpu, memory },
    });
    const resources = '{requests: {cpu: 100m}, limits: {cpu: 0.1, memory: 1Gi}}';
    expect(own(resources, 34)).toEqual([both('500m', '256Mi'), both('500m', '192Mi')]);
    expect(own(resources, 28)).toEqual([both('250m', '256Mi'), both('50m', '192Mi')]);
  });
});

describe('the mode of a copied file', () => {
  const SECRET = 'apiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: {k: v}\n---\n';
  const MOUNT = '    volumeMounts: [{name: v, mountPath: /v}]\n';
  const ONE_USER = 'runAsNonRoot: true, runAsUser: 999';
  const textOf = (volume: string, context: string): string =>
    SECRET + pod(`${MOUNT}  volumes: [{name: v, ${volume}}]\n  securityContext: {${context}}\n`);
  const modeOf = (volume: string, context: string): unknown => {
    const [workload] = transform(textOf(volume, context)).workloads;
    const settings = readInitdata(workload?.initdata ?? new Uint8Array()).get('witan.json');
    const { modes } = JSON.parse(settings ?? '') as { modes: { v: { k: number } } };
    return modes.v.k.toString(8);
  };
  const secret = (mode: string): string => `secret: {secretName: s, defaultMode: ${mode}}`;

  it.each([
    ['secret: {secretName: s}', '', '644'],
    [secret('0640'), '', '640'],
    [secret('0755'), ONE_USER, '755'],
    [secret('0400'), 'fsGroup: 5', '440'],
    [secret('0400, items: [{key: k, path: k, mode: 0}]'), '', '0'],
    ['projected: {defaultMode: 0600, sources: [{secret: {name: s}}]}', '', '600'],
    [
      'downwardAPI: {items: [{path: k, mode: 0500, fieldRef: {fieldPath: metadata.name}}]}',
      '',
      '500',
    ],
    [secret('0640'), `${ONE_USER}, fsGroup: 999`, '600'],
    [secret('0400'), 'runAsNonRoot: true, fsGroup: 5', '440'],
  ])('for %s with {%s} is %s', (volume, context, mode) => {
    expect(modeOf(volume, context)).toBe(mode);
  });

  it.each([
    ['0644', '', 65_532, 0],
    ['0400', '', 0, 0],
    ['0400', ONE_USER, 999, 1],
    ['0400', `${ONE_USER}, fsGroup: 5`, 999, 0],
  ])(
    '%s with {%s} is read in simulation as user %d, with %d warnings',
    (mode, context, user, count) => {
      const simulated = { secretName: 'keys' };
      const { yaml, workloads } = transform(textOf(secret(mode), context), { simulated });
      const { spec } = parse(yaml.slice(SECRET.length)) as { spec: PodSpec };
      expect(spec.initContainers?.[0]?.securityContext?.runAsUser).toBe(user);
      expect(workloads[0]?.warnings).toHaveLength(count);
    },
  );

  it.each(['640', '"0640"', '-1'])('cannot be %s', (mode) => {
    expect(() => modeOf(secret(mode), '')).toThrow(
      expect.objectContaining({ code: 'KUBERNETES_FIELD_INVALID' }),
    );
  });
});
