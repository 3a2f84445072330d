/** The program of `guest.ts`, as the hardware measures it, and what it is told. */
import { builtFrom, installedProgram, REPOSITORY_ROOT, type ProgramSpec } from '@witan/tee-sim';

const PACKAGES = [
  'core',
  'manifest',
  'attestation',
  'protocol',
  'keys',
  'evidence',
  'downloads',
  'transport',
  'client',
  'tee-sim',
];

/** A workload that asks for certificates at every replica. */
export const WORK_PROGRAM: ProgramSpec = installedProgram({
  name: 'work',
  entry: 'chaos/suite/src/work/guest.ts',
  files: [
    ...builtFrom(PACKAGES),
    'chaos/suite/src/operation.ts',
    'chaos/suite/src/work/caller.ts',
    'chaos/suite/src/work/guest.ts',
    'chaos/suite/src/work/outcomes.ts',
  ],
  root: REPOSITORY_ROOT,
});

/** A client's program, and the workload as which it is attested. */
export interface ClientProgram {
  readonly program: ProgramSpec;
  /** The manifest has to list the program there. */
  readonly workload: string;
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Absolute path that output is appended to. */
  readonly stdoutPath?: string;
  readonly stderrPath?: string;
}

/** Where a replica is reached. */
export interface ReplicaAddress {
  readonly slot: string;
  /** `host:port`. */
  readonly address: string;
}

/** What the program is told, as JSON in the file that its argument names. */
export interface GuestSettings {
  readonly places: readonly ReplicaAddress[];
  /** Reference values of the Coordinators, as in the manifest. */
  readonly coordinators: readonly unknown[];
  readonly workload: string;
  /** Clients, each with one call at a time and a channel to each replica. */
  readonly clients: number;
  readonly pauseMs: number;
}
