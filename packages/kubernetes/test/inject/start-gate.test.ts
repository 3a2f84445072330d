/** Every application container has the start gate, and the policy does not let the host drop it. */
import { describe, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { IMAGE, pod, transform } from '../support/deployments.ts';
import { guestsOf } from '../support/guest.ts';

interface Container {
  readonly name: string;
  volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
}

interface Pod {
  readonly spec: Readonly<Record<'initContainers' | 'containers', readonly Container[]>>;
}

const OUTPUT = { name: 'witan', mountPath: '/witan', readOnly: true };
const GATE = { ...OUTPUT, name: 'witan-started', mountPath: '/witan/.started' };
const POD = pod(`  initContainers:
  - {name: migrate, image: '${IMAGE}'}
  - {name: proxy, image: '${IMAGE}', restartPolicy: Always}
`);

const containersOf = ({ spec }: Pod): readonly Container[] => [
  ...spec.initContainers,
  ...spec.containers,
];

describe('the start gate', () => {
  it('is in init containers, sidecars and containers, and not in the two that write', () => {
    const containers = containersOf(parse(transform(POD).yaml) as Pod);
    const mounts = containers.map((one) => [
      one.name,
      one.volumeMounts.filter(({ name }) => name === OUTPUT.name || name === GATE.name),
    ]);
    const writable = [{ name: 'witan', mountPath: '/witan' }];
    expect(Object.fromEntries(mounts)).toEqual({
      'witan-initializer': writable,
      migrate: [OUTPUT, GATE],
      proxy: [OUTPUT, GATE],
      app: [OUTPUT, GATE],
      'witan-renewer': writable,
    });
  });

  it('is added to output that was generated without it, once', () => {
    const now = transform(POD).yaml;
    const earlier = parse(now) as Pod;
    for (const one of containersOf(earlier)) {
      one.volumeMounts = one.volumeMounts.filter(({ mountPath }) => mountPath !== GATE.mountPath);
    }
    expect(parse(transform(stringify(earlier)).yaml)).toEqual(parse(now));
    expect(transform(now).yaml).toBe(now);
  });

  it('is a required, read-only mount in the policy', async () => {
    const [guest] = await guestsOf(POD, { [IMAGE]: { Entrypoint: ['/app'] } });
    const required = { memory: 'witan', options: ['rbind ro rprivate'] };
    for (const name of ['migrate', 'proxy', 'app']) {
      const mounts = guest?.policy.containers[name]?.mounts;
      expect([mounts?.['/witan'], mounts?.['/witan/.started']]).toEqual([
        required,
        { ...required, memory: GATE.name },
      ]);
    }
  });

  it.each([
    ['a writable mount', '    volumeMounts: [{name: witan, mountPath: /witan}]\n'],
    ['a writable gate', '    volumeMounts: [{name: witan, mountPath: /witan/.started}]\n'],
    ['a second mount', '    volumeMounts: [{name: witan, mountPath: /data}]\n'],
    ['another volume at the gate', '    volumeMounts: [{name: a, mountPath: /witan/.started}]\n'],
    [
      "the renewer's name in a pod that gets no renewer",
      `  - {name: witan-renewer, image: x, volumeMounts: [{name: witan, mountPath: /witan}]}\n` +
        '  restartPolicy: Never\n',
    ],
  ])('refuses a container with %s', (_what, more) => {
    expect(() => transform(pod(more))).toThrow(
      expect.objectContaining({ code: 'KUBERNETES_NAME_RESERVED' }),
    );
  });
});
