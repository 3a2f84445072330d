/**
 * The SDK's type declarations in one file that needs no other package, Node's types included: a
 * user may have none, or another version. Made from the sources, which state every exported type.
 */
import { join } from 'node:path';
import { rolldown, type Plugin } from 'rolldown';
import { dts } from 'rolldown-plugin-dts';
import { SDK_ENTRY } from './entries.ts';

/** Packages of whose types none may be left in the SDK's. */
const OUTSIDE = /^(node:(?!crypto$)|@(grpc|bufbuild|peculiar)\/|asn1js|jose|protobufjs)/;

/** Keys are the one thing of Node's in the interface. */
const nodeTypes: Plugin = {
  name: 'node-types',
  resolveId: (id) =>
    id === 'node:crypto' ? join(import.meta.dirname, 'sdk-node-types.d.ts') : undefined,
};

/**
 * @param root the repository
 * @returns the text of `index.d.ts`
 */
export async function sdkDeclarations(root: string): Promise<string> {
  const bundle = await rolldown({
    cwd: root,
    input: { index: SDK_ENTRY },
    external: OUTSIDE,
    platform: 'node',
    checks: { pluginTimings: false },
    plugins: [
      nodeTypes,
      dts({
        generator: 'oxc',
        dtsOnly: true,
        tsconfig: false,
        compilerOptions: { isolatedDeclarations: true, stripInternal: true },
      }),
    ],
  });
  const { output } = await bundle.generate({ format: 'es' });
  await bundle.close();
  const [file] = output;
  const left = /^(?:import|export) .* from ["'](.+)["']/m.exec(file.code)?.[1];
  if (output.length !== 1 || left !== undefined) {
    throw new Error(`the SDK's types need something else: ${left ?? 'several files'}`);
  }
  return file.code;
}
