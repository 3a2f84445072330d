/** Loads the firewall of a pod. Nothing removes it, so it outlasts a dead proxy. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import type { MeshFirewall } from '@witan/manifest';
import { InitializerError } from '../errors.ts';
import { evidencePortRules, firewallRules } from './firewall-rules.ts';

const NFT = '/usr/sbin/nft';
/** Exists in every cgroup of version 2 except the root, so only in a cgroup namespace. */
const OWN_CGROUP = '/sys/fs/cgroup/cgroup.type';
const TIMEOUT_MS = 60_000;

/**
 * @param needsGuest whether to fail if image pulls would stop; simulated pods can run under runc
 * @throws InitializerError INITIALIZER_MESH_FAILED
 */
export function loadFirewall(settings: MeshFirewall, needsGuest: boolean): void {
  const hasGuest = existsSync(OWN_CGROUP);
  if (needsGuest && !hasGuest) {
    const message =
      'this container has no cgroup namespace, so the firewall would block image pulls; ' +
      'use a guest with cgroup v2';
    const fields = { expected: OWN_CGROUP, found: 'no such file' };
    throw new InitializerError('INITIALIZER_MESH_FAILED', message, { fields });
  }
  loadRules(firewallRules(settings, hasGuest));
}

/** For a pod outside the mesh. @throws InitializerError INITIALIZER_MESH_FAILED */
export function blockEvidencePort(): void {
  loadRules(evidencePortRules());
}

function loadRules(rules: string): void {
  // As an argument: Node's standard input is a socket, which `nft -f -` cannot open.
  const { status, stderr, error } = spawnSync(NFT, [rules], {
    env: {},
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
  });
  if (status === 0) return;
  const message =
    'the firewall rules cannot be loaded; the initializer needs user 0, the capability ' +
    'NET_ADMIN and a kernel with nftables (Kata 4.0 or later)';
  const fields = { found: (error?.message ?? stderr).trim().split('\n')[0] ?? '' };
  throw new InitializerError('INITIALIZER_MESH_FAILED', message, { fields });
}
