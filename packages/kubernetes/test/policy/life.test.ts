/** Pods live under their own policy, from the first request to the last. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { probePod, type Probe } from '../../src/index.ts';
import { openInBoth } from '../../testing/both-engines.ts';
import type { ImageConfigs } from '../../testing/host/types.ts';
import { lifeOf } from '../../testing/host.ts';
import { BOUND, IMAGE } from '../support/deployments.ts';
import { coordinators, guestsIn, guestsOf, ownConfig, refusalsOf } from '../support/guest.ts';

const example = (name: string): string =>
  readFileSync(new URL(`../../../../deploy/examples/${name}`, import.meta.url), 'utf8');

/** Images that nobody has built, started by their name. */
function imagesIn(yaml: string): ImageConfigs {
  const references = [...yaml.matchAll(/image: ['"]?([^\s'"]+)/g)].map(([, name = '']) => name);
  return Object.fromEntries(
    references.map((name) => [name, { Entrypoint: ['/start'], User: '1000', Env: ['A=b c'] }]),
  );
}

describe('a pod lives under its own policy', () => {
  it.each(['shop.yaml', 'talk.yaml'])('for every pod of %s', async (name) => {
    const pinned = example(name).replaceAll(
      'localhost/witan/cli:0.5.0',
      `localhost/witan/cli@sha256:${'c'.repeat(64)}`,
    );
    const guests = await guestsOf(pinned, imagesIn(pinned));
    expect(guests.length).toBeGreaterThan(1);
    for (const guest of guests) expect(refusalsOf(guest)).toEqual([]);
  });

  it('for the pod of postgres.yaml', async () => {
    const pinned = example('postgres.yaml').replace(':17', `@sha256:${'c'.repeat(64)}`);
    const guests = await guestsOf(pinned, imagesIn(pinned), { ...BOUND, strict: true });
    expect(guests.map((guest) => refusalsOf(guest))).toEqual([[]]);
  });

  it('which leads SPIFFE libraries to the socket of the renewer and to no other', async () => {
    const image = `registry.example.com/app@sha256:${'1'.repeat(64)}`;
    const yaml =
      'apiVersion: v1\nkind: Pod\nmetadata: {name: web}\nspec:\n' +
      `  runtimeClassName: kata-qemu-snp\n  containers: [{name: app, image: '${image}'}]\n`;
    const [guest] = await guestsOf(yaml, imagesIn(yaml));
    if (guest === undefined) throw new Error('there is one pod');
    const engine = openInBoth(guest.policy);
    const refusals = lifeOf(guest.hosted).map(({ kind, request }) => {
      const other = JSON.stringify(request).replaceAll('unix:///witan/', 'unix:///tmp/');
      const isLed = other !== JSON.stringify(request);
      const refused = isLed ? engine.refusedBy(kind, JSON.parse(other) as typeof request) : [];
      expect(engine.allows(kind, request)).toBe(true);
      return refused;
    });
    expect(refusals.flat()).toEqual(['environment']);
  });

  it.each<Probe>([
    { kind: 'guest', args: ['nonce', '7070'] },
    { kind: 'kernel', claim: undefined },
    { kind: 'kernel', claim: 'disk' },
    { kind: 'script', args: ['-e', "'a';\n'b';"] },
  ])('for the probe %j', (probe) => {
    const machine = {
      image: IMAGE,
      runtimeClass: 'kata-qemu-tdx',
      containerRuntime: 'containerd',
      commandLine: '',
      limits: { cpuMillis: 1000, memoryBytes: 0 },
      network: { proxy: 'http://proxy:3128' },
      allowOldTdxKernel: true,
    } as const;
    const { annotations, spec } = probePod(machine, probe);
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'probe', annotations }, spec };
    const guests = guestsIn(JSON.stringify(pod), { [IMAGE]: ownConfig('initializer') });
    expect(guests.map((guest) => refusalsOf(guest))).toEqual([[]]);
  });

  it.each(['snp', 'tdx'] as const)('for Coordinators on %s', (tee) => {
    const guests = coordinators({
      name: 'witan',
      namespace: 'witan',
      replicas: 3,
      tee,
      image: `registry.example.com/coordinator@sha256:${'b'.repeat(64)}`,
      storage: '2Gi',
      storageClass: undefined,
      kubernetesMinor: 30,
      developmentRoots: [],
      peers: [],
      sealing: undefined,
      network: { proxy: 'http://proxy:3128', endorsementsOffline: true },
      simulatedFiles: {},
    });
    expect(guests.length).toBe(1);
    for (const guest of guests) expect(refusalsOf(guest)).toEqual([]);
  });
});
