/** A host that sends genuine requests at the wrong time, and changes single fields of them. */
import { beforeAll, describe, expect, it } from 'vitest';
import type { PodPolicy } from '../src/policy/document.ts';
import { ATTACKED, ATTACKS, withstands } from '../testing/attacks/attacks.ts';
import { openInBoth } from '../testing/both-engines.ts';
import { idOf } from '../testing/host/ids.ts';
import { lifeOf } from '../testing/host.ts';
import { leftOpen } from '../testing/attacks/left-open.ts';
import { HARMLESS } from '../testing/attacks/harmless.ts';
import { plainPolicy } from '../testing/plain-policy.ts';

let policy: PodPolicy;

beforeAll(async () => {
  policy = await plainPolicy(ATTACKED);
});

describe('a guest', () => {
  it('takes the pod itself', () => {
    const engine = openInBoth(policy);
    const refused = lifeOf(ATTACKED).filter(({ kind, request }) => !engine.allows(kind, request));
    expect(refused).toEqual([]);
  });

  it('lets a container that has ended come again, and one that was never started', () => {
    const engine = openInBoth(policy);
    const life = lifeOf(ATTACKED);
    const up = life.findIndex(({ kind, about }) => {
      return kind === 'StartContainerRequest' && about === 'twin';
    });
    for (const { kind, request } of life.slice(0, up + 1)) engine.allows(kind, request);
    const ofApp = life.filter(({ about }) => about === 'app');
    const again = (kind: string, from: string, to: string): boolean => {
      const request = JSON.stringify(ofApp.find((one) => one.kind === kind)?.request);
      return engine.allows(kind, JSON.parse(request.replaceAll(from, to)));
    };
    const id = idOf(ATTACKED, 'app');
    expect(again('RemoveContainerRequest', id, id)).toBe(true);
    expect(again('CreateContainerRequest', id, 'd'.repeat(64))).toBe(true);
    expect(again('CreateContainerRequest', id, 'e'.repeat(64))).toBe(true);
    expect(again('StartContainerRequest', id, 'd'.repeat(64))).toBe(false);
    expect(again('StartContainerRequest', id, 'e'.repeat(64))).toBe(true);
  });

  it.each(['CreateContainerRequest', 'ExecProcessRequest'])(
    'refuses a variable from the host that the agent would skip, in %s',
    async (wanted) => {
      const [image = ''] = Object.keys(ATTACKED.images);
      const env = [{ name: 'WORD', valueFrom: { secretKeyRef: { name: 'login', key: 'word' } } }];
      const readinessProbe = { exec: { command: ['/ready'] } };
      const containers = [{ name: 'app', image, env, readinessProbe }];
      const pod = { ...ATTACKED, spec: { containers } };
      const engine = openInBoth(await plainPolicy(pod));
      const life = lifeOf(pod);
      const at = life.findIndex(({ kind, about }) => kind === wanted && about.startsWith('app'));
      for (const { kind, request } of life.slice(0, at)) engine.allows(kind, request);
      const allows = (rest: string): boolean => {
        const entry = JSON.stringify(`WORD${rest}`);
        const text = JSON.stringify(life[at]?.request).replace(/"WORD=[^"]*"/, () => entry);
        return engine.allows(wanted, JSON.parse(text));
      };
      expect(['', '=\0', '=a\0', '=a\n\0b'].filter(allows)).toEqual([]);
      expect(allows('=two\nlines, é, 🔑 and \\u0000')).toBe(true);
    },
  );

  it.each(ATTACKS.map((attack) => [attack.name, attack] as const))(
    'refuses %s',
    (_name, attack) => {
      expect(withstands(openInBoth(policy), ATTACKED, attack)).toBe(true);
    },
  );

  it('lets a host change only what does no harm', { timeout: 180_000 }, () => {
    const found = leftOpen(openInBoth(policy), ATTACKED);
    const known = Object.keys(HARMLESS).flatMap((kind) =>
      Object.keys(HARMLESS[kind] ?? {}).map((place) => `${kind} ${place}`),
    );
    expect([...found].toSorted()).toEqual(known.toSorted());
  });
});
