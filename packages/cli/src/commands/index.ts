/** All commands of the CLI. */
import type { Definition } from './define.ts';
import { APPLICATIONS_COMMANDS } from './applications/command.ts';
import { APPROVE_COMMANDS } from './approve/command.ts';
import { AUDIT_COMMANDS } from './audit/command.ts';
import { BACKUP_COMMANDS } from './backup/command.ts';
import { CALLS_COMMANDS } from './calls/command.ts';
import { CERTIFICATE_COMMANDS } from './certificate/command.ts';
import { CHECK_COMMANDS } from './check/command.ts';
import { CLUSTER_COMMANDS } from './cluster/command.ts';
import { COMPLETION_COMMANDS } from './completion/command.ts';
import { CONNECT_COMMANDS } from './connect/command.ts';
import { CONTEXT_COMMANDS } from './context/command.ts';
import { DASHBOARD_COMMANDS } from './dashboard/command.ts';
import { DEPLOY_COMMANDS } from './deploy/command.ts';
import { DOCTOR_COMMANDS } from './doctor/command.ts';
import { ENDORSEMENTS_COMMANDS } from './endorsements/command.ts';
import { EVIDENCE_COMMANDS } from './evidence/command.ts';
import { FLOOR_COMMANDS } from './floor/command.ts';
import { GENERATE_COMMANDS } from './generate/command.ts';
import { HELM_COMMANDS } from './helm/command.ts';
import { INSTALL_COMMANDS } from './install/command.ts';
import { JWKS_COMMANDS } from './jwks/command.ts';
import { LOGS_COMMANDS } from './logs/command.ts';
import { MANIFEST_COMMANDS } from './manifest/command.ts';
import { OWNER_COMMANDS } from './owner/command.ts';
import { POLICY_COMMANDS } from './policy/command.ts';
import { PURGE_COMMANDS } from './purge/command.ts';
import { RECOVERY_COMMANDS } from './recovery/command.ts';
import { ROTATE_COMMANDS } from './rotate/command.ts';
import { SECRET_COMMANDS } from './secret/command.ts';
import { SHARE_COMMANDS } from './share/command.ts';
import { STATUS_COMMANDS } from './status/command.ts';
import { UPGRADE_COMMANDS } from './upgrade/command.ts';
import { VERIFY_COMMANDS } from './verify/command.ts';
import { VERSION_COMMANDS } from './version/command.ts';
import { VOLUME_COMMANDS } from './volume/command.ts';

export const COMMANDS: readonly Definition[] = [
  ...APPLICATIONS_COMMANDS,
  ...APPROVE_COMMANDS,
  ...AUDIT_COMMANDS,
  ...BACKUP_COMMANDS,
  ...CALLS_COMMANDS,
  ...CERTIFICATE_COMMANDS,
  ...CHECK_COMMANDS,
  ...CLUSTER_COMMANDS,
  ...COMPLETION_COMMANDS,
  ...CONNECT_COMMANDS,
  ...CONTEXT_COMMANDS,
  ...DASHBOARD_COMMANDS,
  ...DEPLOY_COMMANDS,
  ...DOCTOR_COMMANDS,
  ...ENDORSEMENTS_COMMANDS,
  ...EVIDENCE_COMMANDS,
  ...FLOOR_COMMANDS,
  ...GENERATE_COMMANDS,
  ...HELM_COMMANDS,
  ...INSTALL_COMMANDS,
  ...JWKS_COMMANDS,
  ...LOGS_COMMANDS,
  ...MANIFEST_COMMANDS,
  ...OWNER_COMMANDS,
  ...POLICY_COMMANDS,
  ...PURGE_COMMANDS,
  ...RECOVERY_COMMANDS,
  ...ROTATE_COMMANDS,
  ...SECRET_COMMANDS,
  ...SHARE_COMMANDS,
  ...STATUS_COMMANDS,
  ...UPGRADE_COMMANDS,
  ...VERIFY_COMMANDS,
  ...VERSION_COMMANDS,
  ...VOLUME_COMMANDS,
];
