/** The `issue-certificate` command: records a certificate before the workload receives it. */
import { badValue, field, type UnixMillis } from '@witan/core';
import { versionsOf, type LeafEvent } from '@witan/manifest';
import type { KeyedCommandType } from '../command-type.ts';
import * as limits from '../../limits.ts';
import { secretsOfPod } from '../revisions/secrets.ts';
import type { StateView } from '../view.ts';
import { POD_INSTANCE, type PodInstance } from '../tables/volume-table.ts';
import { refuseInstance } from './use-volume.ts';
import { REQUEST_KEY, type RequestKey } from '../../encoding/request-key.ts';
import { addRecord, derivedSerial, expendableRecords } from '../certificates/records.ts';
import { CERTIFICATES } from '../certificates/table.ts';
import {
  ISSUED_IDENTITY,
  serialNumber,
  workloadName,
  type IssuedIdentity,
} from '../tables/issued-record.ts';

export interface IssueCertificateCommand extends Omit<IssuedIdentity, 'index'> {
  readonly kind: 'issue-certificate';
  readonly requestKey: RequestKey;
  /** Used only in the audit log. */
  readonly recorded: {
    /** The leader's clock. */
    readonly timeMs: UnixMillis;
    /** The measurement in the evidence, as hex; at most 64 bytes. */
    readonly measurement: string;
  };
  /** Present only if the workload has `ordinals` or encrypted volumes. */
  readonly instance?: PodInstance | undefined;
  /** The digest of the pod's initdata. Present only if the workload has `revisionsInUse`. */
  readonly initdata?: string | undefined;
}

export interface Issued {
  readonly kind: 'issued';
  readonly record: IssuedIdentity;
}

export const ISSUE_CERTIFICATE: KeyedCommandType<IssueCertificateCommand, Issued> = {
  tag: 2,
  section: CERTIFICATES,
  since: () => 0,
  codec: field.checked(
    field.variant<Omit<IssueCertificateCommand, 'initdata'>>('issue-certificate', {
      requestKey: REQUEST_KEY,
      workload: workloadName,
      spkiSha256: field.digest,
      evidenceSha256: field.digest,
      generation: field.generationNumber,
      serial: serialNumber,
      notBeforeMs: field.time,
      notAfterMs: field.time,
      servedBy: field.slot,
      recorded: field.struct<IssueCertificateCommand['recorded']>({
        timeMs: field.time,
        measurement: field.hexBytes(limits.MEASUREMENT_BYTES_MAX),
      }),
      instance: field.trailing(POD_INSTANCE),
    }),
    (command) => {
      if (command.notAfterMs > command.notBeforeMs) return command;
      throw badValue('validity that ends before it starts');
    },
  ),
  result: { tag: 1, codec: field.variant<Issued>('issued', { record: ISSUED_IDENTITY }) },

  writeRequest(writer, { workload, spkiSha256, instance }) {
    field.digest.write(writer.text(workload), spkiSha256);
    field.trailing(POD_INSTANCE).write(writer, instance);
  },

  decide(command, { view, issued, index }) {
    const { workload, generation, notBeforeMs, instance } = command;
    const serial = derivedSerial(view, command.spkiSha256) ?? command.serial;
    if (generation !== view.generation) {
      return { kind: 'stale-generation', expected: view.generation, found: generation };
    }
    if (view.manifest?.workloads.has(workload) !== true) {
      return { kind: 'unknown-workload', workload };
    }
    const refusal = refuseInstance(view, workload, instance);
    if (refusal !== undefined) return refusal;
    if (issued.get(serial) !== undefined) return { kind: 'serial-taken', serial };
    const isFull = issued.isFullAt(notBeforeMs);
    const expendable = isFull ? expendableRecords(view, notBeforeMs) : [];
    if (isFull && expendable.length === 0) {
      return { kind: 'issued-full', expected: view.certificateLimits.records };
    }
    const { spkiSha256, evidenceSha256, notAfterMs, servedBy } = command;
    const record = {
      serial,
      workload,
      spkiSha256,
      evidenceSha256,
      generation,
      notBeforeMs,
      notAfterMs,
      servedBy,
      index,
    };
    return {
      result: { kind: 'issued', record },
      apply: (state) => addRecord(state, view, record, { instance, expendable }),
      audit: () => ({
        timeMs: command.recorded.timeMs,
        events: eventsOf(view, { ...command, serial }),
      }),
    };
  },
};

/** The certificate and the release of its secrets are logged before either is sent (I3). */
function eventsOf(view: StateView, command: IssueCertificateCommand): readonly LeafEvent[] {
  const { serial, workload, spkiSha256, evidenceSha256, notBeforeMs, notAfterMs } = command;
  const { manifest, rotations } = view;
  const entry = manifest?.workloads.get(workload);
  const imported = secretsOfPod(view, workload, command.initdata).flatMap(
    ({ name, version, value }) => (value === undefined ? [] : [{ name, version }]),
  );
  const derived = (entry?.secrets ?? []).flatMap((grant) => {
    const { name } = grant;
    const least = rotations.seeds.leastVersion(name);
    const versions = versionsOf(grant, rotations.secretVersion(name), least);
    return versions.map((version) => ({ name, version }));
  });
  const issuance: LeafEvent = {
    kind: 'issuance',
    serial,
    workload,
    spkiSha256,
    evidenceSha256,
    measurement: command.recorded.measurement,
    notBeforeMs,
    notAfterMs,
    servedBy: command.servedBy,
  };
  // Separate leaves, because readers limit the number of secrets in one.
  const releases = [derived, imported]
    .filter((secrets) => secrets.length > 0)
    .map((secrets): LeafEvent => ({ kind: 'release', serial, workload, secrets }));
  return [issuance, ...releases];
}
