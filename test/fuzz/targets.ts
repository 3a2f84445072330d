/** The parsers besides those of evidence and of the client. */
import type { Target } from './client/targets.ts';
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

export function moreTargets(): readonly Target[] {
  return [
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
}
