/**
 * Replaces the functions through which a Coordinator reaches the outside: sockets, disks, Vault,
 * etcd and its key generator. All other code of the Coordinator and of the client runs unchanged.
 *
 * `hookModules` must run before the product is imported, in a thread that does nothing else.
 */
import { registerHooks } from 'node:module';

/** The replaced functions, by the file that exports them. */
const REPLACED = {
  'transport/src/client/client.ts': ['connectAttested'],
  'transport/src/server/server.ts': ['createAttestedServer'],
  'journal/src/open.ts': ['openJournal', 'journalExists'],
  'journal/src/room.ts': ['roomAt'],
  'journal/src/device/volume.ts': ['openDeviceVolume'],
  'floor-keeper/src/etcd.ts': ['etcdKeeper'],
  'keys/src/identity.ts': ['createIncarnationIdentity'],
  'coordinator/src/initdata.ts': ['readUnmeasured'],
  'coordinator/src/sealing/vault-transit.ts': ['vaultTransit'],
} as const;

type Replaced = (typeof REPLACED)[keyof typeof REPLACED][number];

/** One function for each replaced one, and one that sees the bytes of every `Secret` in use. */
export type StandIns = Readonly<Record<Replaced | 'onSecret', (...args: never[]) => unknown>>;

const GLOBAL = 'witanStandIns';
const SECRET_FILE = 'core/src/secret.ts';
const WATCHED_SECRET = `
  export class Secret extends RealSecret {
    constructor(bytes) {
      super(bytes);
      globalThis.${GLOBAL}?.onSecret(bytes);
    }
    expose() {
      const bytes = super.expose();
      globalThis.${GLOBAL}?.onSecret(bytes);
      return bytes;
    }
  }`;

/** What is added to each file, given the URL of the real one. */
const ADDED = new Map<string, (real: string) => string>([
  [SECRET_FILE, (real) => `import { Secret as RealSecret } from ${real};${WATCHED_SECRET}`],
  ...Object.entries(REPLACED).map(
    ([file, names]) =>
      [file, (real: string) => names.map((name) => forwarder(name, real)).join('')] as const,
  ),
]);
const unused = new Set(ADDED.keys());

/** The import fails to link when the product no longer has a function of this name. */
function forwarder(name: string, real: string): string {
  return `import { ${name} as real_${name} } from ${real};
    export const ${name} = (...args) => globalThis.${GLOBAL}.${name}(...args);`;
}

/** From now on, the replaced functions call whatever `useStandIns` was last given. */
export function hookModules(): void {
  registerHooks({
    load: (url, context, next) => {
      const [file, added] = [...ADDED].find(([path]) => url.endsWith(`/packages/${path}`)) ?? [];
      if (file === undefined || added === undefined) return next(url, context);
      unused.delete(file);
      const real = JSON.stringify(`${url}?real`);
      const source = `export * from ${real};${added(real)}`;
      return { format: 'module', source, shortCircuit: true };
    },
  });
}

/** @throws Error if a replaced file has moved, because the real function would then be called */
export function useStandIns(standIns: StandIns): void {
  if (unused.size > 0) throw new Error(`not replaced: ${[...unused].join(', ')}`);
  Object.assign(globalThis, { [GLOBAL]: standIns });
}
