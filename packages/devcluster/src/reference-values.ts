/** Computes from source the reference values that an owner would get from the image builder. */
import { createHash } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CONFIG_FIELDS, configDigestFor, type EvidenceKind } from '@witan/attestation';
import { toHex } from '@witan/core';
import { simulatedAzureValues, type ProgramSpec, type TeeSimClient } from '@witan/tee-sim';
import type { Layout } from './layout.ts';

/** A guest's TEE type. */
export type Tee = EvidenceKind;

/**
 * The TEE choice of a development cluster. `mixed` bootstraps on SEV-SNP, because bootstrap needs a
 * single hardware type, and its manifest accepts TDX too. `hybrid` adds TDX on Azure instead.
 */
export type TeeChoice = 'snp' | 'tdx' | 'mixed' | 'azure' | 'azure-tdx' | 'hybrid';

const ACCEPTED: Readonly<Record<TeeChoice, readonly [Tee, ...Tee[]]>> = {
  snp: ['snp'],
  tdx: ['tdx'],
  mixed: ['snp', 'tdx'],
  azure: ['az-snp'],
  'azure-tdx': ['az-tdx'],
  hybrid: ['snp', 'az-tdx'],
};

/** The TEE types that a cluster's manifest accepts. */
export function acceptedTees(choice: TeeChoice): readonly Tee[] {
  return ACCEPTED[choice];
}

/** The TEE type that a cluster is bootstrapped on. */
export function bootstrapTee(choice: TeeChoice): Tee {
  return ACCEPTED[choice][0];
}

/** Fingerprints of the development roots that a cluster accepts (I11). */
export async function developmentRootsOf(
  client: TeeSimClient,
  choice: TeeChoice,
): Promise<readonly string[]> {
  const { rootFingerprint, tdxRootFingerprint } = await client.info();
  return acceptedTees(choice).map((tee) =>
    tee.endsWith('snp') ? rootFingerprint : tdxRootFingerprint,
  );
}

type Program = string | ProgramSpec;

/** Reference values of the Coordinators, one for each kind, without their configuration. */
export async function coordinatorValuesOf(
  client: TeeSimClient,
  choice: TeeChoice,
  program: Program = 'coordinator',
): Promise<readonly object[]> {
  return await Promise.all(acceptedTees(choice).map((tee) => VALUES[tee](client, [program])));
}

/** Writes the file that `witan generate` reads. */
export async function writeReferenceValues(
  layout: Layout,
  client: TeeSimClient,
  plan: {
    readonly choice: TeeChoice;
    /** Measured configurations of all Coordinators that may be members. */
    readonly initdata: readonly string[];
    readonly endpoints: readonly string[];
    readonly workloadPrograms: readonly Program[];
    readonly coordinator: Program;
  },
): Promise<void> {
  const values = await coordinatorValuesOf(client, plan.choice, plan.coordinator);
  const coordinators = plan.initdata.flatMap((document) =>
    configured(values, acceptedTees(plan.choice), document),
  );
  const tees = acceptedTees(plan.choice);
  const document = {
    coordinators,
    workload: await Promise.all(tees.map((tee) => VALUES[tee](client, plan.workloadPrograms))),
    coordinatorEndpoints: plan.endpoints,
  };
  await writeFile(layout.referenceValues, `${JSON.stringify(document, null, 2)}\n`);
  for (const initdata of plan.initdata) await publishInitdata(layout, initdata);
}

/** Stores a Coordinators' configuration by its digest, where `witan generate` finds it. */
export async function publishInitdata(layout: Layout, initdata: string): Promise<void> {
  const directory = join(layout.directory, 'coordinator-initdata');
  await mkdir(directory, { recursive: true });
  await writeFile(join(directory, createHash('sha256').update(initdata).digest('hex')), initdata);
}

/** Reference values of Coordinators with one measured configuration. */
export function configured(
  values: readonly object[],
  tees: readonly Tee[],
  initdata: string,
): readonly object[] {
  const digest = createHash('sha256').update(initdata).digest();
  return tees.map((tee, index) => ({
    ...values[index],
    [CONFIG_FIELDS[tee]]: toHex(configDigestFor(tee, digest)),
  }));
}

/** Reference values of programs, without the configuration. */
const VALUES: Readonly<
  Record<Tee, (client: TeeSimClient, programs: readonly Program[]) => Promise<object>>
> = {
  'az-snp': async (client, programs) => simulatedAzureValues(await VALUES.snp(client, programs)),
  'az-tdx': async (client, programs) =>
    simulatedAzureValues(
      await VALUES.snp(client, programs),
      await developmentRootsOf(client, 'tdx'),
    ),
  snp: async (client, programs) => {
    const { product, tcb, rootFingerprint } = await client.info();
    return {
      tee: 'snp',
      products: [product],
      minimumTcb: tcb,
      developmentRoots: [rootFingerprint],
      measurement: await Promise.all(programs.map((program) => client.measure(program))),
    };
  },
  tdx: async (client, programs) => {
    const { tdxRootFingerprint } = await client.info();
    const measured = await Promise.all(programs.map((program) => client.measureTdx(program)));
    const register = (index: number): readonly string[] => [
      ...new Set(measured.map(({ rtmrs }) => rtmrs[index] ?? '')),
    ];
    return {
      tee: 'tdx',
      mrTd: [...new Set(measured.map(({ mrTd }) => mrTd))],
      rtmr0: register(0),
      rtmr1: register(1),
      rtmr2: register(2),
      rtmr3: register(3),
      developmentRoots: [tdxRootFingerprint],
    };
  },
};
