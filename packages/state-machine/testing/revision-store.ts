/** The real tables of revisions and secrets without a log, for a test double of the cluster. */
import { unixMillis, type Sha256Hex } from '@witan/core';
import {
  ManifestError,
  type Attachments,
  type ValidatedManifest,
  type ValueRef,
} from '@witan/manifest';
import { nodeCrypto as crypto } from '@witan/manifest/testing';
import { findContent, findValue } from '../src/index.ts';
import { Sections } from '../src/encoding/sections.ts';
import type { DecideContext, MutableState } from '../src/state/command-type.ts';
import { refused, type Refused } from '../src/state/refusals.ts';
import { CurrentSecrets } from '../src/state/revisions/secrets.ts';
import { planRevisions } from '../src/state/revisions/update.ts';
import { REVISIONS, type RevisionTable } from '../src/state/tables/revision-table.ts';
import { SecretTable } from '../src/state/tables/secret-table.ts';

export class RevisionStore {
  readonly #tables = { sections: new Sections(), secrets: new SecretTable() };
  readonly revisions: RevisionTable = this.#tables.sections.table(REVISIONS);
  readonly secrets: CurrentSecrets = new CurrentSecrets(this.#tables.secrets, this.revisions);
  readonly proposals: readonly never[] = [];
  readonly recoveries: readonly never[] = [];
  manifest: ValidatedManifest | undefined;

  update(manifest: ValidatedManifest, attachments: Attachments | undefined): Refused | undefined {
    const context = { view: this, crypto, index: 0 } as unknown as DecideContext;
    try {
      const plan = planRevisions(
        manifest,
        { attachments, timeMs: unixMillis(Date.now()) },
        context,
      );
      if ('kind' in plan) return plan;
      plan.apply(this.#tables as MutableState);
    } catch (error) {
      if (!(error instanceof ManifestError)) throw error;
      const { path, expected, found } = error.fields;
      return refused(error.code, path, expected, found);
    }
    this.manifest = manifest;
    return undefined;
  }

  /** As `witan secret set`, or `delete` without a value. */
  setSecret(name: string, value: Uint8Array | undefined): void {
    const version = this.secrets.get(name).version + (value === undefined ? 0 : 1);
    this.#tables.secrets.put({ name, version, value, timeMs: unixMillis(Date.now()) });
  }

  document(digest: Sha256Hex): Uint8Array | undefined {
    const content = findContent(this, digest, crypto);
    return content instanceof Uint8Array ? content : undefined;
  }

  value(ref: ValueRef): ReturnType<typeof findValue> {
    return findValue(this, ref, crypto);
  }
}
