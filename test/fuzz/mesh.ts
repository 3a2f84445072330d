/** The rules, names and reports of the service mesh, for `npm run fuzz`. */
import { isDeepStrictEqual } from 'node:util';
import { meshExcerpt, meshViewOf, readMesh, readReportedCall } from '@witan/manifest';
import type { Mesh, MeshView } from '@witan/manifest';
import { deniedCalls } from '../../packages/cli/src/calls/denied.ts';
import { virtualAddress } from '../../packages/initializer/src/mesh/addresses.ts';
import { DNS_TYPE } from '../../packages/initializer/src/mesh/dns-message.ts';
import { EgressNames } from '../../packages/initializer/src/mesh/egress-names.ts';
import { Rules } from '../../packages/initializer/src/mesh/proxy/rules.ts';
import { Zone } from '../../packages/initializer/src/mesh/zone.ts';
import { mentionsOf } from '../../packages/kubernetes/src/mesh/mentions.ts';
import type { ConfidentialPod } from '../../packages/kubernetes/src/objects/pods.ts';
import { readDocument } from '../../packages/manifest/src/document/field.ts';
import { hasLaterFields } from '../../packages/manifest/src/document/mesh.ts';
import type { ImageTarget } from './images.ts';

const SECTION = {
  workloads: {
    web: {
      namespace: 'shop',
      address: 1,
      applicationCalls: 'any',
      callsPods: ['db:7946', 'web:7946'],
      egress: ['*.example.com:443', 'ledger:5432', '10.0.0.0/24:80', '[fd00::/64]:80'],
      udpNames: ['stats.infra.svc'],
    },
    db: { namespace: 'shop', address: 2, applicationCalls: 'any', calls: ['first.shop:80'] },
  },
  services: {
    'db.shop': {
      address: 3,
      headless: 'db',
      ports: [{ name: 'pg', port: 5432, targets: ['db:5432'] }],
      members: [
        { name: 'db-0', workload: 'db', address: 4 },
        { name: 'any', workload: 'web', address: 5, anyPod: true },
      ],
    },
    'first.shop': { address: 6, ordinal: 0, ports: [{ port: 80, targets: ['db:5432'] }] },
  },
};
/** The names in `SECTION` about which the host may be asked. */
const LISTED =
  /\.example\.com$|^(_[a-z0-9-]+\._...\.)?(ledger\.shop|stats\.infra)\.svc\.cluster\.local$/;
const NAMES = ['db-0.db', '_pg._tcp.db', '_a._tcp.ledger', 'a.example.com', '10-0-0-9.shop.pod'];
const SETTINGS = ['url: redis://user@db.$(NS).svc:6379/0', 'host = "db"\nport = 5432\n${A:-b}'];

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');
const bytesOf = (text: string): Uint8Array => Buffer.from(text);

function zoneOf(view: MeshView): Zone {
  const own = { hostname: 'web', ordinal: undefined, ownAddresses: () => ['10.0.0.7', 'fd00::7'] };
  return new Zone(view, { ...own, hostAliases: [], egressNames: new EgressNames() });
}

/** Whatever the manifest's parser accepts, sidecars of every version must be able to use. */
function checkRules(mesh: Mesh, name: string): string | undefined {
  const view = meshViewOf(readMesh(meshExcerpt(mesh, name)), name);
  if (!isDeepStrictEqual(view, meshViewOf(mesh, name))) return 'the excerpt has other rules';
  const first = meshExcerpt(mesh, name, 0);
  if (hasLaterFields(readDocument(first), readMesh(first))) return 'version 0.2.0 cannot read it';
  const [zone, rules] = [zoneOf(view), new Rules(view, new EgressNames())];
  for (const { names, address, ports } of view.destinations) {
    if (names.some((one) => zone.outsideName(one))) return 'the host is asked about a Service';
    const routes = ports.map(({ port }) =>
      rules.route({ address: virtualAddress(address, 4), port }),
    );
    if (routes.some(({ kind }) => kind === 'egress')) return 'a call leaves the mesh';
  }
  return undefined;
}

export function meshTargets(): readonly ImageTarget[] {
  const section = bytesOf(JSON.stringify(SECTION));
  const mesh = readMesh(section);
  const zone = zoneOf(meshViewOf(mesh, 'web'));
  return [
    {
      name: 'mesh rules',
      seeds: [section],
      errors: ['ManifestError'],
      run: (bytes) => {
        const read = readMesh(bytes);
        return [...read.workloads.keys()].map((name) => checkRules(read, name)).find(Boolean);
      },
    },
    {
      name: 'mesh names',
      seeds: [...NAMES, '7.0.0.10.in-addr.arpa'].map(bytesOf),
      errors: [],
      run: (bytes) => {
        const name = textOf(bytes).toLowerCase();
        if (!/^[a-z0-9_-]+(\.[a-z0-9_-]+)*$/.test(name)) return 'refused';
        for (const type of Object.values(DNS_TYPE)) zone.answer({ name, type });
        const asked = zone.outsideName(name);
        return asked === undefined || LISTED.test(asked) ? undefined : 'the host is asked about it';
      },
    },
    {
      name: 'reported calls',
      seeds: ['lookup db.other 0', 'connection fd00::1 80', 'connection db.shop 1'].map(bytesOf),
      errors: [],
      run: (bytes) => {
        const [kind = '', name = '', port = ''] = textOf(bytes).split(' ');
        const call = readReportedCall({ kind, name, port: Number(port) >>> 0 });
        if (call === undefined) return 'refused';
        const denied = deniedCalls(mesh, [{ ...call, workload: 'web', timeMs: 0 }]);
        const isPlain = denied.every(({ text, fix }) => /^[ -~]+$/.test(text + fix));
        return isPlain && denied.every(({ fix }) => !fix.includes('*.')) ? undefined : 'bad advice';
      },
    },
    {
      name: 'host names in settings',
      seeds: SETTINGS.map(bytesOf),
      errors: [],
      run: (bytes) => {
        const spec = { path: 'spec', value: { containers: [{ args: [textOf(bytes)] }] } };
        const found = mentionsOf({ spec } as unknown as ConfidentialPod, () => undefined, String);
        return found.every((one) => /^[a-z0-9.-]{1,253}$/.test(one.found)) ? undefined : 'no name';
      },
    },
  ];
}
