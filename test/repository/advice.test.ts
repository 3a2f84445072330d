/**
 * `generate` accepts the advice in messages. The sidecar's denials are provoked with the rules of a
 * generated manifest, and their annotations are applied; other messages are read from the source.
 */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '@witan/cli';
import { KubernetesError } from '@witan/kubernetes';
import { meshExcerpt, meshViewOf, readMesh, type ReportedCall } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { deniedCalls } from '../../packages/cli/src/calls/denied.ts';
import { virtualAddress } from '../../packages/initializer/src/mesh/addresses.ts';
import { EgressNames } from '../../packages/initializer/src/mesh/egress-names.ts';
import { Rules } from '../../packages/initializer/src/mesh/proxy/rules.ts';
import type { Denial } from '../../packages/initializer/src/mesh/proxy/telemetry.ts';
import { adviceIn, object, workload } from '../../packages/kubernetes/test/support/advice.ts';
import type { Annotations } from '../../packages/kubernetes/test/support/advice.ts';
import { transform } from '../../packages/kubernetes/test/support/deployments.ts';

const ROOT = join(import.meta.dirname, '../..');

const service = (name: string, app: string, more: object = {}): object => {
  const ports = [80, 81].map((port) => ({ name: `p${port}`, port, targetPort: 8000 + port }));
  return object('Service', name, { spec: { selector: { app }, ports, ...more } });
};
const OWN: Readonly<Record<string, Annotations>> = {
  web: {
    'witan.dev/calls': 'db:80, members:8080',
    'witan.dev/egress': 'example.com:443, 192.0.2.1:9999',
    'witan.dev/udp-out': 'stats.default.svc:8125',
  },
  db: { 'witan.dev/ingress': '8443/tls' },
};

/** The rules of each sidecar, after the advice was added to a workload's annotations. */
function generate(advised = '', advice: Annotations = {}) {
  const pods = Object.entries(OWN).map(([name, own]) => {
    const added = Object.entries(name === advised ? advice : {}).map(([key, value]) => [
      key,
      [own[key] ?? [], value].flat().join(', '),
    ]);
    return workload(name, { ...own, ...(Object.fromEntries(added) as Annotations) });
  });
  const services = [
    service('db', 'db'),
    service('cache', 'db'),
    service('members', 'db', { clusterIP: 'None' }),
    service('legacy', 'outside'),
    service('stats', 'db'),
    service('syslog', 'db', { ports: [{ port: 80, protocol: 'UDP' }] }),
  ];
  const text = [...pods, ...services].map((one) => JSON.stringify(one)).join('\n---\n');
  const { mesh } = transform(text, { mesh: true });
  const viewOf = (name: string) => meshViewOf(readMesh(meshExcerpt(mesh, name)), name);
  const [web, db] = [viewOf('web'), viewOf('db')];
  const addressOf = (name: string): string =>
    virtualAddress(mesh?.services.get(`${name}.default`)?.address ?? 0, 4);
  return {
    mesh,
    web: new Rules(web, new EgressNames()),
    db: new Rules(db, new EgressNames()),
    addressOf,
  };
}

type Sidecars = ReturnType<typeof generate>;
/** @returns undefined if the attempt is allowed */
type Attempt = (sidecars: Sidecars) => Denial | undefined;

const denied = (route: ReturnType<Rules['route']>): Denial | undefined =>
  route.kind === 'denied' ? route : undefined;

/** Ordinary ports, those of Services and pods, DNS, and the mesh's own. */
const PORTS = [53, 80, 81, 443, 8080, 8081, 8443, 9999, 15_020, 15_090];
const ATTEMPTS = PORTS.flatMap((port): readonly (readonly [string, Attempt])[] => [
  ...['db', 'cache', 'members'].map((name): [string, Attempt] => [
    `the Service ${name}:${port}`,
    ({ web, addressOf }) => denied(web.route({ address: addressOf(name), port })),
  ]),
  ...['10.1.2.3', 'fd00::1', '0.0.0.0'].map((address): [string, Attempt] => [
    `the address ${address}:${port}`,
    ({ web }) => denied(web.route({ address, port })),
  ]),
  [`example.com:${port}`, ({ web }) => denied(web.egressRoute('example.com', port))],
  [
    `web at port ${port} of db`,
    ({ db }) => (db.callerAddress('web', port) ? undefined : db.callerDenial('web', port)),
  ],
  [
    `an outside caller at port ${port}`,
    ({ db }) => (db.ingressMode(port) === 'open' ? undefined : db.outsideDenial(port, '')),
  ],
]);

/** The alternatives of a denial, with the words in capitals filled in as a user would. */
function alternatives({ annotation }: Denial, service = 'db'): readonly Annotations[] {
  const port = annotation?.text.includes('members') === true ? ':8080' : ':80';
  const text = annotation?.text.replaceAll('WORKLOAD', 'db').replaceAll(':PORT', port) ?? '';
  return adviceIn(`"${text.replaceAll('SERVICE', service)}"`);
}

describe("a sidecar's denial", () => {
  const before = generate();

  it.each(ATTEMPTS)('of %s has only advice that allows it', (title, attempt) => {
    // A server does not know its caller's egress entries; generate explains that conflict.
    const denial = title === 'web at port 9999 of db' ? undefined : attempt(before);
    const advice = denial ? alternatives(denial, /Service (\w+)/.exec(title)?.[1]) : [];
    const after = advice.map((one) => attempt(generate(denial?.annotation?.workload, one)));
    // The sidecar does not know the ports of a Service that it never calls.
    const isOtherPort = title.includes('cache') && !title.endsWith(':80');
    expect(isOtherPort ? [] : after.filter((one) => one !== undefined)).toEqual([]);
  });

  it('usually has advice', () => {
    const advised = ATTEMPTS.filter(([, attempt]) => attempt(before)?.annotation !== undefined);
    expect(advised.length).toBeGreaterThan(ATTEMPTS.length / 3);
  });

  // A sidecar cannot know whether an unknown Service is in the mesh, so it offers both settings.
  it.each([
    ['cache', 'calls'],
    ['cache.default', 'calls'],
    ['cache.default.svc.cluster.local', 'calls'],
    ['db-0.members', 'calls'],
    ['legacy', 'egress'],
    ['legacy.default.svc.cluster.local', 'egress'],
    ['queue.other.svc', 'egress'],
    ['kubernetes.default.svc', 'egress'],
    ['example.org', 'egress'],
    ['api.example.org', 'egress'],
  ])('of the name %s offers %s, which generate accepts', (name, key) => {
    const accepted = alternatives(before.web.nameDenial(name)).filter((one) => {
      try {
        return generate('web', one);
      } catch (error) {
        if (error instanceof KubernetesError) return false;
        throw error;
      }
    });
    expect(Object.keys(accepted[0] ?? {})).toEqual([`witan.dev/${key}`]);
  });

  it('of a TCP call to a UDP name offers calls first', () => {
    const denial = denied(before.web.egressRoute('stats', 80));
    const [first] = denial ? alternatives(denial) : [];
    const { web, addressOf } = generate('web', first);
    expect(web.route({ address: addressOf('stats'), port: 80 }).kind).toBe('mesh');
  });

  it.each(['a b', 'a..b', '7.0.0.10.in-addr.arpa'])('of the name %j has no advice', (name) => {
    expect(before.web.nameDenial(name).annotation).toBeUndefined();
  });
});

describe('the fix in witan calls list and doctor', () => {
  const before = generate();
  const fixesOf = ({ mesh }: Sidecars, call: ReportedCall): readonly string[] =>
    mesh ? deniedCalls(mesh, [{ ...call, workload: 'web', timeMs: 0 }]).map(({ fix }) => fix) : [];

  it.each<readonly [ReportedCall['kind'], string, number]>([
    ['lookup', 'cache', 0],
    ['lookup', 'syslog', 0],
    ['lookup', 'legacy.default.svc.cluster.local', 0],
    ['lookup', 'kubernetes.default.svc.cluster.local', 0],
    ['lookup', 'api.example.org', 0],
    ['connection', 'db.default', 81],
    ['connection', 'members.default', 7000],
    ['connection', 'stats', 80],
    ['connection', 'example.com', 80],
    ['connection', 'fd00::1', 80],
    ['connection', '10.1.2.3', 9999],
    ['ingress', '', 8080],
  ])('for the %s %s %d is accepted by generate, and ends the finding', (kind, name, port) => {
    const call = { kind, name, port };
    const text = fixesOf(before, call).join().replace('WORKLOAD', 'db').replace(':PORT', ':80');
    expect(adviceIn(text)).not.toEqual([]);
    for (const one of adviceIn(text)) expect(fixesOf(generate('web', one), call)).toEqual([]);
  });

  it("ends when an egress entry has another of the Service's names", () => {
    const after = generate('web', { 'witan.dev/egress': 'legacy:80' });
    expect(fixesOf(after, { kind: 'lookup', name: 'legacy.default.svc', port: 0 })).toEqual([]);
  });
});

describe('the messages in the source', () => {
  const stringsIn = (glob: string): readonly string[] =>
    globSync(glob, { cwd: ROOT })
      .filter((file) => !file.includes('/gen/'))
      .map((file) =>
        readFileSync(join(ROOT, file), 'utf8').replaceAll(/^\s*(?:\/\/|\/?\*).*/gm, ''),
      )
      .flatMap((source) => source.match(/'[^'\n]*'|`[^`]*`|"[^"\n]*"/g) ?? []);
  const all = stringsIn('packages/*/src/**/*.ts');

  it('name only annotations and labels that exist', () => {
    const named = all.flatMap((text) => text.match(/(?<= |")witan\.dev\/[a-z][a-z-]+/g) ?? []);
    const defined = new Set(stringsIn('packages/{kubernetes,manifest}/src/**/*.ts'));
    expect(named.length).toBeGreaterThan(20);
    expect(named.filter((name) => !defined.has(`'${name}'`))).toEqual([]);
  });

  it('name only options that generate has', async () => {
    let help = '';
    const stdout = (text: string): void => void (help += text);
    await run({ argv: ['generate', '--help-all'], env: {}, stdout, stderr: stdout });
    const pattern = /\bgenerate(?: again)?(?: with)?((?: --[a-z-]+(?: [A-Z]+)?)+)/g;
    const named = all
      .flatMap((text) => [...text.matchAll(pattern)])
      .flatMap(([, options = '']) => options.match(/--[a-z-]+/g) ?? []);
    expect(named.length).toBeGreaterThan(3);
    expect(named.filter((name) => !help.includes(`${name} `))).toEqual([]);
  });
});
