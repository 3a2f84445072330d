/** The real data hub, attestation agent and snapshotter, from Kata's directory. */
import { spawn } from 'node:child_process';
import { cpSync, existsSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { place } from '../guest-root.ts';
import { atMostOnce, NODE_ADDRESS, type Rig } from '../rig.ts';

export const HUB_SOCKET = '/run/confidential-containers/cdh.sock';
/** The port on the node that attestation agents take for the key broker's. */
export const RELAY_PORT = 7072;

const [HUB, AGENT] = ['confidential-data-hub', 'attestation-agent'];
const [SNAPSHOTTER, MOUNT_HELPER] = ['containerd-nydus-grpc', 'nydus-overlayfs'];
/** Only other attesters have these texts. They would call a cloud's services, or a device. */
const OTHER_ATTESTERS = ['169.254.169.254', '/dev/sev-guest', '/dev/tdx_guest', '/dev/tpm'];

const pathOf = ({ release }: Rig, name: string): string =>
  join(release.directory, 'usr/local/bin', name);

/** The reason to skip the scenarios with the real components, if there is one. */
export const missingComponents: (rig: Rig) => string | undefined = atMostOnce((rig) => {
  const missing = [HUB, AGENT, SNAPSHOTTER, MOUNT_HELPER]
    .map((name) => pathOf(rig, name))
    .concat('/sbin/mount.fuse3')
    .filter((path) => !existsSync(path));
  if (missing.length > 0) return `needs ${missing.join(', ')}`;
  const agent = readFileSync(pathOf(rig, AGENT));
  if (!OTHER_ATTESTERS.some((text) => agent.includes(text))) return undefined;
  return `needs a build of ${pathOf(rig, AGENT)} with only the sample attester`;
});

/** Replaces a guest's stand-ins. Like a real guest, it trusts only public CAs. */
export const componentsLayer: (rig: Rig) => string = atMostOnce((rig) => {
  const layer = join(rig.directory, 'components-layer');
  cpSync(pathOf(rig, HUB), place(layer, `usr/local/bin/${HUB}`), { dereference: true });
  cpSync(pathOf(rig, AGENT), place(layer, `opt/real/${AGENT}`), { dereference: true });
  writeFileSync(place(layer, 'opt/real/relay'), `http://${NODE_ADDRESS}:${RELAY_PORT}`);
  const providers = { 'key-providers': { [AGENT]: { ttrpc: `unix://${HUB_SOCKET}` } } };
  writeFileSync(place(layer, 'etc/ocicrypt_config.json'), JSON.stringify(providers));
  writeFileSync(place(layer, 'etc/ssl/certs/ca-certificates.crt'), rootCertificates.join('\n'));
  return layer;
});

/** Starts the snapshotter with kata-deploy's settings, and returns its socket. */
export function startSnapshotter(rig: Rig): string {
  const [socket, file] = ['/run/nydus.sock', join(rig.directory, 'nydus.toml')];
  const lines = [
    'version = 1',
    'root = "/var/lib/nydus"',
    `address = "${socket}"`,
    'daemon = { fs_driver = "proxy" }',
    '[snapshot]',
    'enable_kata_volume = true',
    `nydus_overlayfs_path = "${pathOf(rig, MOUNT_HELPER)}"`,
  ];
  writeFileSync(file, `${lines.join('\n')}\n`);
  const log = openSync(join(rig.directory, 'nydus.log'), 'w');
  spawn(pathOf(rig, SNAPSHOTTER), ['--config', file, '--log-to-stdout'], {
    stdio: ['ignore', log, log],
  });
  return socket;
}
