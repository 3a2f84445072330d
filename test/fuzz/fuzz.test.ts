/** The fuzzer over parsers of images and policies; `npm run fuzz` tries for longer. */
import { expect, it } from 'vitest';
import { fuzzAll } from './client/run.ts';
import { dnsTargets } from './dns.ts';
import { logTargets } from './logs.ts';
import { crlPatchTargets } from './crl-patches.ts';
import { meshTargets } from './mesh.ts';
import { azureTargets } from './azure.ts';
import { gpuTargets } from './gpus.ts';
import { tokenTargets } from './tokens.ts';
import { keyBrokerTargets } from './key-broker.ts';
import { imageTargets } from './images.ts';
import { policyTargets } from './policies.ts';
import { kataTargets } from './kata.ts';
import { backupTargets } from './backups.ts';
import { secretTargets } from './secrets.ts';
import { volumeTargets } from './volumes.ts';

it('refuses damaged files with typed errors that hold no secret (I10)', async () => {
  const targets = [
    ...imageTargets(),
    ...policyTargets(),
    ...kataTargets(),
    ...dnsTargets(),
    ...logTargets(),
    ...crlPatchTargets(),
    ...meshTargets(),
    ...tokenTargets(),
    ...keyBrokerTargets(),
    ...volumeTargets(),
    ...secretTargets(),
    ...backupTargets(),
    ...gpuTargets(),
    ...azureTargets(),
  ];
  const names = targets.map(({ name }) => name);
  const results = await fuzzAll(300, 1, names, targets);
  expect(results.map(({ target }) => target)).toEqual(names);
  for (const result of results) {
    expect(result.problem, result.target).toBeUndefined();
    expect(result.accepted, result.target).toBeGreaterThan(0);
  }
}, 120_000);
