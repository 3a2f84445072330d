/** Selects the services that a connection may use, by the role of its peer. */
import type { Role, ServiceRegistration } from '@witan/transport';
import { callCopyService, callReportService, callService } from './workload/calls.ts';
import type { PeerClaims } from '../evidence/rules.ts';
import { approvalService } from './owner/approvals.ts';
import { auditService } from './owner/audit.ts';
import { backupService } from './owner/backup.ts';
import { clusterService } from './owner/cluster.ts';
import type { ServiceContext } from './context.ts';
import { leadService } from './lead.ts';
import { oldPodService } from './peer/old-pods.ts';
import { clockService, peerService, stopService } from './peer/peer.ts';
import { recoveryService } from './owner/recovery.ts';
import { revisionService } from './owner/revisions.ts';
import { rotationService } from './owner/rotation.ts';
import { secretService } from './owner/secret-admin.ts';
import { tokenService } from './workload/tokens.ts';
import { userService } from './owner/user.ts';
import { volumeAdminService } from './owner/volume-admin.ts';
import { volumeService } from './workload/volumes.ts';
import { workloadService } from './workload/workload.ts';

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
      oldPodService(context),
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
      revisionService(context),
      callService(context),
    ],
  };
}
