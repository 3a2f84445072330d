/** A simulated guest and its evidence, made in this process, and the commands on a desk. */
import { encodeEvidence, type SnpEvidence } from '@witan/attestation';
import { toHex } from '@witan/core';
import { inProcessEvidenceProvider, type Hierarchy } from '@witan/tee-sim';
import { commonVendor } from '@witan/tee-sim/testing';
import { writeFile } from 'node:fs/promises';
import { Desk, type Said } from './desk.ts';

/** Overrides of the simulated hardware; see `@witan/tee-sim`. */
export type Overrides = NonNullable<Parameters<typeof inProcessEvidenceProvider>[1]['overrides']>;

export const MEASUREMENT: Uint8Array = new Uint8Array(48).fill(0x11);
export const HOST_DATA: Uint8Array = new Uint8Array(32).fill(0x22);
export const REPORT_DATA: Uint8Array = new Uint8Array(64).fill(0x33);

export class EvidenceFixture {
  readonly desk: Desk;
  readonly hierarchy: Hierarchy = commonVendor('Genoa');

  private constructor(desk: Desk) {
    this.desk = desk;
  }

  static async open(): Promise<EvidenceFixture> {
    return new EvidenceFixture(await Desk.open());
  }

  async close(): Promise<void> {
    await this.desk.close();
  }

  async collect(overrides: Overrides = {}): Promise<SnpEvidence> {
    const guest = { measurement: MEASUREMENT, hostData: HOST_DATA, overrides };
    return await inProcessEvidenceProvider(this.hierarchy, guest).collect(REPORT_DATA);
  }

  /** Writes bytes and gives their path. */
  async put(name: string, bytes: Uint8Array | string): Promise<string> {
    await writeFile(this.desk.path(name), bytes);
    return this.desk.path(name);
  }

  /** Fresh evidence in Witan's encoding, as a file. */
  async encoded(name: string, overrides: Overrides = {}): Promise<string> {
    return await this.put(name, encodeEvidence(await this.collect(overrides)));
  }

  async rootFile(): Promise<string> {
    return await this.put('root.der', this.hierarchy.rootCertificate);
  }

  /** Reference values that the guest meets, with changes. */
  async values(name: string, changes: Readonly<Record<string, unknown>> = {}): Promise<string> {
    return await this.desk.write(name, {
      tee: 'snp',
      measurement: [toHex(MEASUREMENT)],
      hostData: toHex(HOST_DATA),
      products: ['Genoa'],
      minimumTcb: { bootloader: 0, tee: 0, snp: 0, microcode: 0 },
      ...changes,
    });
  }

  async witan(...argv: readonly string[]): Promise<Said> {
    return await this.desk.witan(['evidence', ...argv]);
  }

  /** The one JSON object that a command prints. */
  async json(...argv: readonly string[]): Promise<{ readonly code: number; readonly value: Json }> {
    const { code, stdout } = await this.witan(...argv, '--json');
    return { code, value: JSON.parse(stdout) as Json };
  }
}

/** What the tests look at in the commands' JSON. */
export interface Json {
  readonly [name: string]: unknown;
  readonly checks?: readonly JsonCheck[];
  readonly entries?: readonly { readonly name: string; readonly checks: readonly JsonCheck[] }[];
  readonly fields?: readonly { readonly name: string; readonly meaning: readonly string[] }[];
}

export interface JsonCheck {
  readonly code: string;
  readonly passed: boolean;
}
