/** Creates a client that can ask for statuses, also before the first manifest. */
import { parseReferenceValues } from '@witan/attestation';
import type { CommandContext } from '../context.ts';
import { readReferenceValues } from '../reference-values/reference-values-file.ts';
import { trusted, type Trusted, type TrustOptions } from './trust.ts';
import { connect } from './connect.ts';

export interface StatusOptions extends TrustOptions {
  readonly referenceValues?: string;
  /** Goes on until it is interrupted, and shows each change. */
  readonly watch?: boolean;
}

/** A client for replicas that may have no manifest yet. @throws CliError, ClientError */
export async function clientFor(context: CommandContext, options: StatusOptions): Promise<Trusted> {
  const { referenceValues } = options;
  if (referenceValues === undefined) return await trusted(context, options);
  const coordinators = await coordinatorsIn(referenceValues);
  return {
    client: await connect(context, options, coordinators),
    pinned: undefined,
    expected: undefined,
  };
}

async function coordinatorsIn(path: string) {
  const { coordinators } = await readReferenceValues(path);
  return coordinators.map((value, index) => parseReferenceValues(value, `coordinators[${index}]`));
}
