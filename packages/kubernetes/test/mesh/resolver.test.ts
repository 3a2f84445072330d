/** The resolver configuration and the hostname of a pod in the mesh. */
import { readInitdata } from '@witan/manifest';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { IMAGE, pod, transform } from '../support/deployments.ts';
import { guestsOf, refusalsOf } from '../support/guest.ts';

const IMAGES = { [IMAGE]: { Entrypoint: ['/app'] } };
const MESH = { mesh: true };
const AT_RESOLVER = { mountPath: '/etc/resolv.conf', readOnly: true };

it.each([
  [{}, { name: 'witan-resolver' }],
  [{ simulated: { secretName: 'keys' } }, { name: 'witan', subPath: '.resolv.conf' }],
])(
  "with %j, the initializer's resolv.conf replaces the empty one of 0.2.0",
  async (more, mount) => {
    const empty = JSON.stringify({ name: 'witan-empty', ...AT_RESOLVER });
    const earlier = `    volumeMounts: [${empty}]\n`;
    const { yaml } = transform(pod(earlier), { ...MESH, ...more });
    expect(transform(yaml, more).yaml).toBe(yaml);
    const volumeMounts: unknown = expect.arrayContaining([{ ...mount, ...AT_RESOLVER }]);
    expect(parse(yaml)).toMatchObject({ spec: { containers: [{ volumeMounts }] } });
    expect(yaml.split('/etc/resolv.conf')).toHaveLength(2);
    const [guest] = await guestsOf(pod(), IMAGES, { ...MESH, ...more });
    expect(guest?.policy.containers['app']?.mounts['/etc/resolv.conf']?.source).toBe(
      '/proc/self/root/run/kata-containers/sandbox/ephemeral/witan/.resolv.conf',
    );
  },
);

it('the subdomain and the search domains are measured', () => {
  const text = pod('  subdomain: front\n  dnsConfig: {searches: [Corp.example., "."]}\n');
  const initdata = transform(text, MESH).workloads[0]?.initdata ?? new Uint8Array();
  expect(JSON.parse(readInitdata(initdata).get('witan.json') ?? '')).toMatchObject({
    mesh: { subdomain: 'front', searches: ['corp.example'] },
  });
});

it('the policy allows only the domain that setHostnameAsFQDN gives', async () => {
  const [own] = await guestsOf(
    pod('  subdomain: front\n  setHostnameAsFQDN: true\n'),
    IMAGES,
    MESH,
  );
  if (own === undefined) throw new Error('a guest');
  const isRefused = (domain: string): boolean =>
    refusalsOf({ ...own, hosted: { ...own.hosted, name: `web.${domain}` } }).some((refusal) =>
      refusal.includes('CreateSandboxRequest'),
    );
  const domain = 'front.default.svc.cluster.local';
  expect([domain, `a.${domain}`, `${domain}.example`].map(isRefused)).toEqual([false, true, true]);
});
