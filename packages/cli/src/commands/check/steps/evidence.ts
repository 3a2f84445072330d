/** The step `evidence`: saves a report or quote, and compares it with the release. */
import { join } from 'node:path';
import { decodeEvidence } from '@witan/attestation';
import { fromBase64 } from '@witan/core';
import { writeOutput } from '../../../files.ts';
import { rtmr2Values, snpLaunches, tdxImage } from '../../../kata/registers.ts';
import { measurementsIn } from '../../../evidence/found-measurements.ts';
import { describeExplanations, explainMeasurements } from '../../../kata/explain.ts';
import type { Plan } from '../plan.ts';
import type { Probes } from '../probes.ts';
import { Failure } from '../report.ts';
import { readProbes, type GuestPod } from './guest.ts';

/** Evidence with the expected measurements. The step `vendor` verifies it. */
export interface Collected {
  readonly pod: GuestPod;
  readonly path: string;
  /** The guest's errors for the endorsements that it could not get. */
  readonly missing: readonly string[];
}

const MISSING_MAX = 16;

export async function checkEvidence(
  probes: Probes,
  pods: readonly GuestPod[],
): Promise<readonly Collected[]> {
  const { plan, report } = probes;
  const { guest, lineOf, options } = plan;
  // Evidence that an owner already trusts is never replaced.
  const directory = join(options.out, 'evidence', plan.nonce.slice(0, 8));
  const collected: Collected[] = [];
  await readProbes(probes, pods, 'evidence', async (pod, fields) => {
    const { node, size } = pod;
    const content = fromBase64(fields.field('evidence').string());
    const { kind } = decodeEvidence(content);
    if (kind !== guest.tee) {
      const text = `the evidence is of ${kind}; expected ${guest.tee}`;
      throw new Failure(node.name, text, 'pass the --runtime-class for this node’s TEE');
    }
    // The host chooses the node's name.
    const path = join(directory, `${encodeURIComponent(node.name)}-${size.name}.bin`);
    await writeOutput({ path, content });
    const expected = expectedDigests(plan, size.vcpus);
    const wrong = (await measurementsIn(path, kind)).filter(
      ({ name, value }) => !expected[name]?.includes(value),
    );
    if (wrong.length > 0) {
      const why = describeExplanations(explainMeasurements(guest, lineOf, size.vcpus, wrong));
      const digests = wrong.map(({ name, value }) => `${name} ${value}`).join(', ');
      const fix =
        'pass the option named above, if any, or install this release of Kata on the node';
      throw new Failure(
        node.name,
        `unexpected ${digests}: ${why.trim().replaceAll('\n', '; ')}`,
        fix,
      );
    }
    const missing = fields
      .field('missing')
      .list(0, MISSING_MAX)
      .map((one) => one.string());
    collected.push({ pod, path, missing });
    report.pass(node.name, `${size.name}: the measurements are those of Kata ${guest.version}`);
  });
  return collected;
}

function expectedDigests(
  { guest, lineOf, host }: Plan,
  vcpus: number,
): Readonly<Record<string, readonly string[]>> {
  if (guest.tee === 'snp')
    return { launchDigest: snpLaunches(guest, lineOf, [vcpus], host).map(({ digest }) => digest) };
  const { mrTd, rtmr1 } = tdxImage(guest);
  return { mrTd: [mrTd], rtmr1: [rtmr1], rtmr2: rtmr2Values(guest, lineOf(vcpus)) };
}
