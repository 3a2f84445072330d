/** `test-bundle-main.ts ENTRY OUT` bundles a program for tests as `OUT/main.mjs`. */
import { existsSync, mkdtempSync, readFileSync, renameSync } from 'node:fs';
import { dirname } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { etcd3Protocol } from './build/etcd3.ts';

/** Modules find other files of their checkout as if they ran from source. */
const sourceLocations: Plugin = {
  name: 'source-locations',
  setup(bundler) {
    bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const meta = { dirname: dirname(path), filename: path, url: pathToFileURL(path).href };
      const contents = readFileSync(path, 'utf8').replace(
        /\bimport\.meta\.(dirname|filename|url)\b/g,
        (_, name: keyof typeof meta) => JSON.stringify(meta[name]),
      );
      return { contents, loader: 'ts' };
    });
  },
};

const [entry = '', out = ''] = process.argv.slice(2);
const outdir = mkdtempSync(`${out}-`);
await build({
  entryPoints: { main: entry },
  outdir,
  outExtension: { '.js': '.mjs' },
  bundle: true,
  splitting: true,
  format: 'esm',
  platform: 'node',
  banner: {
    js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);",
  },
  plugins: [sourceLocations, etcd3Protocol],
  tsconfigRaw: {},
});
try {
  renameSync(outdir, out);
} catch (error) {
  // Another test file may have been faster.
  if (!existsSync(out)) throw error;
}
