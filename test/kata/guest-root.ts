/** The files that a guest has on top of Debian: Kata's agent and units, and the stand-ins. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { atMostOnce, type Rig } from './rig.ts';

/** Generators and units that could reach the machine's kernel settings, disks or surroundings. */
const MASKED_GENERATORS = ['imds', 'ssh', 'getty', 'fstab', 'gpt-auto'];
const MASKED_UNITS = [
  ...[
    'imdsd',
    'imds-early-network',
    'imds-import',
    'sysctl',
    'binfmt',
    'modules-load',
    'pstore',
  ].map((name) => `systemd-${name}.service`),
  'systemd-imdsd.socket',
  'proc-sys-fs-binfmt_misc.automount',
  'ldconfig.service',
];

const source = (name: string): string => join(import.meta.dirname, name);

/** Returns the path of a file in a layer, after creating its directory. */
export function place(layer: string, path: string): string {
  mkdirSync(dirname(join(layer, path)), { recursive: true });
  return join(layer, path);
}

/** Compiles a test driver into a static program. */
export function compile(file: string, output: string): void {
  execFileSync('gcc', ['-O1', '-Wall', '-Werror', '-static', '-o', output, source(file)]);
}

/** The layer for guests of both modes. It expects Node at /usr/local/bin/node. */
export const guestLayer: (rig: Rig) => string = atMostOnce(({ directory, release }) => {
  const layer = join(directory, 'guest-layer');
  const script = (name: string, line: string): void => {
    writeFileSync(place(layer, `usr/local/bin/${name}`), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
  };
  cpSync(release.agent, place(layer, 'usr/bin/kata-agent'), { dereference: true });
  cpSync(release.systemd, place(layer, 'usr/lib/systemd'), { recursive: true });
  for (const file of ['ttrpc.ts', 'guest/data-hub-main.ts']) {
    cpSync(source(file), place(layer, `opt/stand-ins/${file}`));
  }
  cpSync(source('guest/attestation-agent'), place(layer, 'usr/local/bin/attestation-agent'));
  script('confidential-data-hub', 'exec /usr/local/bin/node /opt/stand-ins/guest/data-hub-main.ts');
  script('api-server-rest', 'exit 0');
  compile('guest/pause.c', place(layer, 'pause_bundle/rootfs/pause'));
  const process = { args: ['/pause'], cwd: '/', user: { uid: 65_535, gid: 65_535 } };
  writeFileSync(
    place(layer, 'pause_bundle/config.json'),
    JSON.stringify({ ociVersion: '1.0.0', process }),
  );
  // Like the default policy of Kata's images, this one allows every request.
  writeFileSync(
    place(layer, 'etc/kata-opa/default-policy.rego'),
    'package agent_policy\ndefault AllowRequestsFailingPolicy := true\n',
  );
  writeFileSync(place(layer, 'etc/resolv.conf'), '');
  for (const name of MASKED_GENERATORS) {
    const path = `etc/systemd/system-generators/systemd-${name}-generator`;
    symlinkSync('/dev/null', place(layer, path));
  }
  for (const name of MASKED_UNITS)
    symlinkSync('/dev/null', place(layer, `etc/systemd/system/${name}`));
  return layer;
});

/** The layer that adapts a guest to running in namespaces. */
export const nativeLayer: (rig: Rig) => string = atMostOnce(({ directory }) => {
  const layer = join(directory, 'native-layer');
  const units = 'etc/systemd/system';
  compile('guest/confine.c', place(layer, 'usr/local/bin/confine'));
  cpSync(source('guest/memory-events.sh'), place(layer, 'usr/local/bin/memory-events.sh'));
  cpSync(source('guest/native.conf'), place(layer, `${units}/kata-agent.service.d/native.conf`));
  symlinkSync('/dev/null', place(layer, `${units}/sys-kernel-config.mount`));
  return layer;
});
