/** Selects the services that a connection may use, by the role of its peer. */
import type { Role, ServiceRegistration } from '@witan/transport';
import { callCopyService, callReportService, callService } from './calls.ts';
import type { PeerClaims } from '../evidence/rules.ts';
import { approvalService } from './approvals.ts';
import { auditService } from './audit.ts';
import { backupService } from './backup.ts';
import { clusterService } from './cluster.ts';
import type { ServiceContext } from './context.ts';
import { leadService } from './lead.ts';
import { clockService, peerService, stopService } from './peer.ts';
import { recoveryService } from './recovery.ts';
import { rotationService } from './rotation.ts';
import { secretService } from './secret-admin.ts';
import { tokenService } from './tokens.ts';
import { userService } from './user.ts';
import { volumeAdminService } from './volume-admin.ts';
import { volumeService } from './volumes.ts';
import { workloadService } from './workload.ts';

/** Call once: each service holds state that its connections share. */
export function servicesByRole(
  context: ServiceContext,
): Readonly<Record<Role, readonly ServiceRegistration<PeerClaims>[]>> {
  return {
    replica: [
      peerService(context),
      leadService(context),
      stopService(context),
      clockService(context),
      callCopyService(context),
    ],
    initializer: [
      workloadService(context),
      volumeService(context),
      tokenService(context),
      callReportService(context),
    ],
    client: [
      userService(context),
      auditService(context),
      clusterService(context),
      recoveryService(context),
      backupService(context),
      rotationService(context),
      approvalService(context),
      volumeAdminService(context),
      secretService(context),
      callService(context),
    ],
  };
}
