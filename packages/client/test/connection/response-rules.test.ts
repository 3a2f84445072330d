import * as protocol from '@witan/protocol';
import { expect, it } from 'vitest';
import { ruleOf } from '../../src/responses/response-rules.ts';

it('exempts exactly these methods from the high-water mark (I6)', () => {
  const stateless = Object.values(protocol)
    .flatMap((one) => (typeof one === 'object' && 'methods' in one ? one.methods : []))
    .filter((method) => ruleOf(method) === 'stateless');
  expect(stateless.map(({ parent, name }) => `${parent.typeName}.${name}`).toSorted()).toEqual([
    'witan.user.v1.BackupService.RestoreBackup',
    'witan.user.v1.ClusterService.CanStop',
    'witan.user.v1.ClusterService.StepDown',
    'witan.user.v1.RecoveryService.GetRecovery',
    'witan.user.v1.RecoveryService.SubmitShare',
    'witan.workload.v1.CallReportService.ReportCalls',
  ]);
  expect(ruleOf(protocol.ApprovalService.method.getProposals)).toBe('unmarked');
  expect(ruleOf(protocol.RotationService.method.getRotations)).toBe('unmarked');
});
