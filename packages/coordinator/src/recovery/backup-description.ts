/** Describes a state for the public header of its backup. Any caller can read the result. */
import { createHash } from 'node:crypto';
import { fromUtf8, sha256Hex } from '@witan/core';
import {
  encodeBackupDescription,
  POLICY_ENTRY,
  readInitdata,
  SETTINGS_ENTRY,
} from '@witan/manifest';
import type { StateView } from '@witan/state-machine';
import { VERSION } from '../version.ts';

/** Other entries are left out: `cdh.toml`, for one, may contain registry credentials. */
const PUBLIC_ENTRIES: readonly string[] = [SETTINGS_ENTRY, POLICY_ENTRY];

/** @param initdata this Coordinator's measured configuration */
export function describeState(view: StateView, initdata: Uint8Array): Uint8Array {
  const text = fromUtf8(initdata);
  const isSettings = text.trimStart().startsWith('{');
  const entries = isSettings ? new Map([[SETTINGS_ENTRY, text]]) : readInitdata(initdata);
  return encodeBackupDescription({
    version: VERSION,
    manifest: view.manifest?.bytes ?? new Uint8Array(),
    rootCertificate: view.rootCertificate ?? new Uint8Array(),
    importedSecrets: [...view.secrets.records()]
      .filter(({ value }) => value !== undefined)
      .map(({ name, version }) => ({ name, version })),
    volumes: view.volumes.size,
    initdataDigest: sha256Hex(createHash('sha256').update(initdata).digest('hex')),
    initdata: [...entries].map(([name, content]) => ({
      name,
      text: PUBLIC_ENTRIES.includes(name) ? content : undefined,
    })),
  });
}
