import { fromUtf8 } from '@witan/core';
import { describe, expect, it } from 'vitest';
import { manifestFor, meshExcerpt, meshJson, meshViewOf, readMesh } from '../src/index.ts';
import { bytesOf, codeOf, draftManifest, parse, testKey } from '../testing/index.ts';

const draft = draftManifest([testKey()]);
const [entry] = Object.values(draft['workloads'] as Record<string, object>);
const workloads = {
  api: { ...entry, application: 'shop' },
  web: { ...entry, application: 'blog' },
  old: entry,
};

function section(callers?: readonly string[], externalCalls: unknown = ['api.shop:80']) {
  const ports = [{ port: 80, targets: ['api:8080'] }];
  return {
    workloads: {
      api: { namespace: 'shop', address: 1 },
      web: { namespace: 'blog', address: 2, externalCalls },
      old: { namespace: 'blog', address: 3, externalCalls: ['api.shop:80'] },
    },
    services: { 'api.shop': { application: 'shop', address: 4, callers, ports } },
  };
}

const manifestWith = (mesh: unknown) => parse(bytesOf({ ...draft, workloads, mesh }));

describe('applications in the manifest', () => {
  it('need state version 4, and a DNS label as the name', () => {
    expect(manifestWith(undefined).stateVersion).toBe(4);
    const { api: _, ...unnamed } = section().workloads;
    const plain = { ...draft, workloads: { web: entry, old: entry }, mesh: { workloads: unnamed } };
    expect(parse(bytesOf(plain)).stateVersion).toBe(4);
    const wrong = { ...draft, workloads: { api: { ...entry, application: 'Shop' } } };
    expect(codeOf(() => parse(bytesOf(wrong)))).toBe('MANIFEST_BAD_VALUE');
  });

  it('rejects an application file, which would drop the other applications', () => {
    const file = { application: 'shop', ...draft };
    expect(codeOf(() => parse(bytesOf(file)))).toBe('MANIFEST_UNKNOWN_FIELD');
  });

  it.each([
    [undefined, []],
    [['other'], []],
    [['blog'], ['web']],
    [['*'], ['web', 'old']],
  ])('allow a call from outside only if the Service lists the caller: %j', (callers, allowed) => {
    const { mesh } = manifestWith(section(callers));
    const viewOf = (name: string) => meshViewOf(readMesh(meshExcerpt(mesh, name, 0)), name);
    expect(viewOf('api').callers.map(({ workload }) => workload)).toEqual(allowed);
    expect(['web', 'old'].filter((name) => viewOf(name).destinations.length > 0)).toEqual(allowed);
    expect(mesh && meshJson(mesh)).toEqual(section(callers));
  });

  it('ignore a call to a missing Service or port, and reject a malformed one', () => {
    const { mesh } = manifestWith(section(['*'], ['api.shop:81', 'gone.shop:80']));
    expect(mesh?.workloads.get('web')?.calls).toEqual([]);
    expect(codeOf(() => manifestWith(section(['*'], ['api:80'])))).toBe('MANIFEST_BAD_VALUE');
    expect(codeOf(() => manifestWith(section(['A b'])))).toBe('MANIFEST_BAD_VALUE');
  });

  it('are not sent to pods, whose initializers may be older', () => {
    const manifest = manifestWith(section(['*']));
    for (const name of Object.keys(workloads)) {
      const sent = [manifestFor(manifest, name), meshExcerpt(manifest.mesh, name)].map(fromUtf8);
      expect(sent.join()).not.toMatch(/application|callers|externalCalls/);
    }
  });
});
