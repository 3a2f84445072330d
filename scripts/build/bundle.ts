/**
 * Bundles the programs and the SDK with all their dependencies, so that neither a package nor an
 * image needs node_modules.
 */
import { join, relative } from 'node:path';
import { build, buildSync, type Metafile, type Plugin } from 'esbuild';
import { commitOf } from '../../packages/devcluster/src/commit.ts';
import { ENTRIES, TEE_ENTRIES } from './entries.ts';
import { etcd3Protocol } from './etcd3.ts';

/** CommonJS packages call `require` for Node's own modules. */
const REQUIRE = `import { createRequire as nodeCreateRequire } from 'node:module';
const require = nodeCreateRequire(import.meta.url);`;

/** grpc-js loads its protobuf parser only for channelz and ORCA, which Witan does not use. */
const withoutProtoLoader: Plugin = {
  name: 'without-proto-loader',
  setup(bundler) {
    bundler.onResolve({ filter: /^@grpc\/proto-loader$/ }, ({ path, importer }) =>
      /[\\/]grpc-js[\\/]/.test(importer) ? { path, namespace: 'omitted' } : undefined,
    );
    bundler.onLoad({ filter: /^/, namespace: 'omitted' }, () => ({ contents: '' }));
  },
};

/** Starts every file. `inject` would keep every module that an index file exports. */
function banner(): string {
  const entryPoints = [join(import.meta.dirname, 'node-20/globals.ts')];
  const options = { bundle: true, minify: true, write: false, platform: 'node' } as const;
  const { outputFiles } = buildSync({ ...options, entryPoints, format: 'iife', tsconfigRaw: {} });
  return `${REQUIRE}\n${outputFiles[0]?.text}`;
}

/**
 * Bundles each TEE program and the simulated initializer separately, so that each loads only the
 * code that it uses. The other programs share chunks.
 */
export async function bundleAll(
  root: string,
  out: string,
  entries: Readonly<Record<string, string>> = ENTRIES,
): Promise<Metafile> {
  const isSeparate = (name: string): boolean =>
    name in TEE_ENTRIES || name === 'simulated/initializer';
  const groups = Map.groupBy(Object.entries(entries), ([name]) => isSeparate(name) && name);
  const all: Metafile = { inputs: {}, outputs: {} };
  for (const group of groups.values()) {
    const { inputs, outputs } = await bundle(root, out, Object.fromEntries(group));
    Object.assign(all.inputs, inputs);
    Object.assign(all.outputs, outputs);
  }
  return all;
}

/**
 * @param root the repository
 * @param out where to write; paths of the result are relative to it
 * @param entries modules by the names of their files without `.js`
 * @param splitting without it each entry is one file, which loads no other
 */
export async function bundle(
  root: string,
  out: string,
  entries: Readonly<Record<string, string>> = ENTRIES,
  splitting = true,
): Promise<Metafile> {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: Object.entries(entries).map(([name, module]) => ({ in: module, out: name })),
    outdir: out,
    chunkNames: 'chunks/[name]-[hash]',
    bundle: true,
    splitting,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    banner: { js: banner() },
    define: { BUNDLED_COMMIT: JSON.stringify(commitOf(root)) },
    plugins: [etcd3Protocol, withoutProtoLoader],
    alias: {
      'node:module': './scripts/build/node-20/module.ts',
      // The same parser; the one for Node looks up an environment variable for every token.
      yaml: './node_modules/yaml/browser/index.js',
    },
    metafile: true,
    logLevel: 'warning',
    sourcemap: false,
    tsconfigRaw: {},
  });
  const prefix = `${relative(root, out)}/`;
  const outputs = Object.entries(metafile.outputs).map(([path, output]) => [
    path.slice(prefix.length),
    {
      ...output,
      imports: output.imports.map((found) =>
        found.external === true ? found : { ...found, path: found.path.slice(prefix.length) },
      ),
    },
  ]);
  return { ...metafile, outputs: Object.fromEntries(outputs) as Metafile['outputs'] };
}
