import { expect, test } from 'vitest';
import { bundledPackages } from '../../scripts/images/bundled.ts';
import { sbomOf } from '../../scripts/images/sbom.ts';
import { PROGRAM, root, smallSources } from './fixture.ts';

const SUBJECT = { name: 'witan/test', version: '0.1.0', licence: 'Apache-2.0' };
const VERSION = String.raw`\d+\.\d+\.\d+`;

/** A component; `purl` is a pattern, as versions of npm packages change. */
function component(type: string, name: string, purl: string, licence: string): object {
  return {
    type,
    name,
    version: expect.any(String) as string,
    'bom-ref': expect.stringMatching(purl) as string,
    licenses: [{ expression: licence }],
    purl: expect.stringMatching(purl) as string,
  };
}

// Each field, and each name of one, is from the schema of CycloneDX 1.6, which allows no others.
test('names Node, libraries and bundled packages with versions and licences', async () => {
  const program = `${PROGRAM}// node_modules/@grpc/grpc-js/build/src/index.js\n`;
  const file = { path: 'program.js', mode: 0o644, content: Buffer.from(program) };
  const bundled = await bundledPackages(root, [file]);
  const sbom = JSON.parse(sbomOf(SUBJECT, smallSources(root).base.lock, bundled)) as {
    readonly components: readonly { readonly purl: string }[];
  };
  expect(sbom).toEqual({
    $schema: 'http://cyclonedx.org/schema/bom-1.6.schema.json',
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: {
      component: {
        type: 'container',
        'bom-ref': 'image:witan/test',
        name: 'witan/test',
        version: '0.1.0',
        licenses: [{ expression: 'Apache-2.0' }],
      },
    },
    components: [
      {
        ...component('application', 'node', '^pkg:generic/node@1.2.3$', 'MIT'),
        hashes: [{ alg: 'SHA-256', content: 'ab'.repeat(32) }],
      },
      component(
        'library',
        'libstdc++6',
        String.raw`^pkg:deb/debian/libstdc%2B%2B6@1%2Bdeb1\?arch=amd64&distro=bookworm$`,
        'GPL-3.0-or-later',
      ),
      component('library', 'dmsetup', '^pkg:deb/debian/dmsetup@2', 'GPL-2.0-only'),
      component('library', '@grpc/grpc-js', `^pkg:npm/%40grpc/grpc-js@${VERSION}$`, 'Apache-2.0'),
      component('library', 'pino', `^pkg:npm/pino@${VERSION}$`, 'MIT'),
    ],
    dependencies: [{ ref: 'image:witan/test', dependsOn: sbom.components.map(({ purl }) => purl) }],
  });
});

test('keeps the licences of two versions of a package apart', async () => {
  const nested = 'node_modules/etcd3/node_modules/@grpc/proto-loader';
  const modules = ['node_modules/@grpc/proto-loader', nested].map((path) => `// ${path}/a.js\n`);
  const content = Buffer.from(`${PROGRAM}${modules.join('')}`);
  const bundled = await bundledPackages(root, [{ path: 'program.js', mode: 0o644, content }]);
  const named = bundled.filter(({ name }) => name === '@grpc/proto-loader');
  expect(named).toHaveLength(2);
  expect(named.flatMap(({ licenceFiles }) => licenceFiles.map(({ path }) => path))).toEqual([
    'usr/share/doc/@grpc/proto-loader/LICENSE',
    'usr/share/doc/etcd3/node_modules/@grpc/proto-loader/LICENSE',
  ]);
});
