/** A Coordinator on hardware that makes one report a second. */
import { generateKeyPairSync } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import {
  appraise,
  BATCH_TYPE,
  decodeEvidence,
  EVIDENCE_KINDS,
  type Evidence,
} from '@witan/attestation';
import { createClient, type ClientOptions } from '@witan/client';
import { assert } from '@witan/core';
import { coordinatorValues, type DevCluster } from '@witan/devcluster';
import type { Prove } from '@witan/evidence';
import { nodeCrypto, systemClock } from '@witan/keys';
import { deploy } from '../../support/deployment.ts';

let directory = '';
let cluster: DevCluster;
let options: ClientOptions;

beforeAll(async () => {
  vi.stubEnv('WITAN_SIM_TIMING', 'tdx');
  directory = await mkdtemp(join(tmpdir(), 'witan-slow-'));
  ({ cluster } = await deploy(directory, { slotCount: 1, tee: 'tdx' }));
  options = {
    endpoints: cluster.endpoints,
    coordinators: await coordinatorValues(cluster),
    timeoutMs: 60_000,
  };
}, 300_000);

afterAll(async () => {
  vi.unstubAllEnvs();
  await cluster.shutdown();
  await rm(directory, { recursive: true, force: true });
});

it('shares quotes between clients, and lists its own as released CLIs read it', async () => {
  const shared: Evidence[] = [];
  const complete = <Given extends Evidence>(evidence: Given): Promise<Given> => {
    if (evidence.others !== undefined) shared.push(evidence);
    return Promise.resolve(evidence);
  };
  const clients = Array.from({ length: 8 }, () =>
    createClient({ ...options, endorsements: { complete } }),
  );
  const lists = await Promise.all(
    clients.map((one) => one.getMembers({ withEvidence: true }).finally(() => one.close())),
  );
  expect(shared.length).toBeGreaterThan(1);
  for (const { members } of lists) {
    const listed = members[0]?.evidence;
    assert(listed !== undefined, 'a replica has its own evidence');
    const evidence = decodeEvidence(listed.bytes);
    expect(evidence).not.toHaveProperty('others');
    const result = appraise(evidence, options.coordinators, {
      now: systemClock.now(),
      crypto: nodeCrypto,
      expectedReportData: listed.reportData,
      revocation: 'required',
      developmentRoots: 'as-listed',
    });
    expect(result.kind).toBe('accepted');
  }
});

it('tells a pod’s prover that it may share its report', async () => {
  const prove = vi.fn<Prove>(() => Promise.resolve(new Uint8Array(1)));
  const pod = createClient({ ...options, prover: { evidenceTypes: EVIDENCE_KINDS, prove } });
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  await expect(pod.issueCredentials({ privateKey })).rejects.toHaveProperty('code');
  expect(prove.mock.calls[0]?.[2]?.evidenceTypes).toContain(BATCH_TYPE);
});
