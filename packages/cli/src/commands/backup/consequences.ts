/** Says what a restore brings back and what it loses, before an owner accepts that (I13). */
import { X509Certificate } from 'node:crypto';
import type { PinnedDeployment } from '@witan/client';
import { diffManifests, type BackupHeader, type ValidatedManifest } from '@witan/manifest';
import { describeDiff } from '../../approvals/changes.ts';
import { isLater } from '../../recovery/recovered-state.ts';
import { rotationOf, type BackupFile, type Contents } from './file.ts';
import { parseAccepted } from '../../manifests/manifest-file.ts';

const NAMES_SHOWN = 20;

const LOST =
  'A restore loses all later:\n' +
  '  - manifests, changes of slots, and audit log entries\n' +
  '  - imported secrets\n' +
  '  - rotations of secrets and CAs: pods get the earlier values again, and cannot read what ' +
  'they encrypted with a later one\n' +
  '  - records of encrypted volumes: a pod that opened one since loses it, and must be deleted\n' +
  '  - records of certificates: they stay valid until they expire, and cannot be revoked\n';

/** Where a state is in the cluster's history. */
export function positionOf({ epoch, generation, commitIndex }: BackupHeader['floor']): string {
  return `epoch ${epoch}, generation ${generation}, index ${commitIndex}`;
}

/** @param pinned what this machine has last seen of the cluster */
export function describeConsequences(
  backup: BackupFile,
  pinned: PinnedDeployment | undefined,
): string {
  const { contents } = backup;
  const seen =
    pinned === undefined
      ? 'This machine has never verified the cluster, so none of this is authenticated, and a ' +
        'backup from before a seed or root CA rotation goes unnoticed.\n'
      : `This machine has seen ${positionOf(pinned.floor)}.\n`;
  const volumes = contents === undefined ? '' : ` (volumes in the backup: ${contents.volumes})`;
  return (
    `${seen}A restore brings back:\n` +
    `  - ${importedSecrets(contents)}\n` +
    `  - the keys of encrypted volumes that were erased since${volumes}\n` +
    '  - certificates that were revoked since, until they expire\n' +
    '  - approvals that were withdrawn since, until they expire\n' +
    `  - ${manifests(backup, pinned)}${LOST}${rootCaution(backup, pinned)}`
  );
}

function importedSecrets(contents: Contents | undefined): string {
  const effect = 'even if they were deleted or replaced since; running pods get them at once';
  if (contents === undefined) return `the imported secrets of its time, ${effect}`;
  const names = contents.importedSecrets.map(({ name, version }) => `${name} (version ${version})`);
  if (names.length === 0) return 'no imported secret: the backup has none';
  return `the imported secrets ${listOf(names)}, ${effect}`;
}

function manifests({ header, contents }: BackupFile, pinned: PinnedDeployment | undefined): string {
  const { generation, transitionHash } = header.floor;
  const returns =
    `its manifest. The manifest returns to generation ${generation}: owners, workloads and ` +
    'builds that were removed since then are accepted again.\n';
  if (pinned === undefined) return returns;
  if (pinned.floor.transitionHash === transitionHash || isLater(header.floor, pinned.floor)) {
    return `its manifest, generation ${generation}; this machine has seen no later one\n`;
  }
  if (contents === undefined) return returns;
  const latest = parseAccepted(pinned.manifest);
  const changes = diffManifests(latest, contents.manifest);
  const diff = describeDiff(changes, undefined, 'the last verified manifest');
  return returns + `${returning(latest, contents.manifest)}${diff}`.replaceAll(/^(?=.)/gm, '    ');
}

function returning(latest: ValidatedManifest, restored: ValidatedManifest): string {
  const owners = restored.owners
    .filter((one) => latest.owners.every(({ fingerprint }) => fingerprint !== one.fingerprint))
    .map(({ name }) => name);
  const workloads = [...restored.workloads.keys()].filter((name) => !latest.workloads.has(name));
  const line = (what: string, names: readonly string[]): string =>
    names.length === 0 ? '' : `Removed ${what} that return: ${listOf(names)}\n`;
  return line('owners', owners) + line('workloads', workloads);
}

/** Such a backup reveals only whether the current root existed, not whether it was active. */
function rootCaution({ contents }: BackupFile, pinned: PinnedDeployment | undefined): string {
  if (contents !== undefined || pinned === undefined) return '';
  if (rotationOf(new X509Certificate(pinned.rootCertificate)) === 0) return '';
  return (
    'Warning: this backup does not name its root CA. If it was saved before the current one was ' +
    'activated, clients and pods will reject the restored cluster.\n'
  );
}

function listOf(names: readonly string[]): string {
  const more = names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : '';
  return `${names.slice(0, NAMES_SHOWN).join(', ')}${more}`;
}
