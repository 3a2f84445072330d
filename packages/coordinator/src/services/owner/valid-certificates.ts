/** Summarizes each workload's valid certificates, for the dashboard. */
import type { MessageInitShape } from '@bufbuild/protobuf';
import type { Slices } from '@witan/core';
import type { GetCertificatesResponse_WorkloadSchema } from '@witan/protocol';
import { inTurns } from '@witan/replica';
import type { IssuedIdentity } from '@witan/state-machine';
import { nodeScheduler } from '../../scheduler.ts';
import { clusterOf, currentView, type ServiceContext } from '../context.ts';

type Summary = MessageInitShape<typeof GetCertificatesResponse_WorkloadSchema>;

/** Any client can ask, and the scan covers every record, so callers share the result (I10). */
const CACHE_MS = 2000;
const RECORDS_PER_SLICE = 1024;

/** @returns a function that reads the summary */
export function certificateSummaries(context: ServiceContext): () => Promise<Summary[]> {
  let cached: Promise<Summary[]> | undefined;
  const scan = async (): Promise<Summary[]> => {
    const cluster = clusterOf(context);
    const revocations = context.revocationsOf(cluster);
    await revocations.prepare();
    const [now, isRevoked] = [context.clock.now(), revocations.current().isRevoked];
    const isValid = (one: IssuedIdentity): boolean => one.notAfterMs > now && !isRevoked(one);
    return await inTurns(summarize(cluster.state.machine.issued(), isValid), nodeScheduler);
  };
  const expire = (): void => void setTimeout(() => (cached = undefined), CACHE_MS).unref();
  return async () => {
    await currentView(context);
    return await (cached ??= scan().finally(expire));
  };
}

/** @param records in the order of issue */
export function* summarize(
  records: Iterable<IssuedIdentity>,
  isValid: (record: IssuedIdentity) => boolean,
): Slices<Summary[]> {
  const workloads = new Map<string, { certificates: number; expiries: Map<string, number> }>();
  let seen = 0;
  for (const record of records) {
    seen += 1;
    if (seen % RECORDS_PER_SLICE === 0) yield;
    if (!isValid(record)) continue;
    const entry = workloads.get(record.workload) ?? { certificates: 0, expiries: new Map() };
    entry.certificates += 1;
    entry.expiries.set(record.spkiSha256, record.notAfterMs);
    workloads.set(record.workload, entry);
  }
  return [...workloads].map(([name, { certificates, expiries }]) => {
    const times = [...expiries.values()];
    const firstExpiryMs = BigInt(times.reduce((one, other) => Math.min(one, other)));
    const lastExpiryMs = BigInt(times.reduce((one, other) => Math.max(one, other)));
    return { name, certificates, keys: expiries.size, firstExpiryMs, lastExpiryMs };
  });
}
