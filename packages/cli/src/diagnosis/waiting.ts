/** What waits for the owners: changes without enough approvals, and secrets without a value. */
import type { PendingChange, SecretList } from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { describeChange } from '../pending/describe.ts';
import { usersOf } from '../manifests/secret-users.ts';
import type { Finding } from './findings.ts';

type Manifest = ValidatedManifest;

/** @param proposed the manifests of the changes that have one, by the id of the change */
export function approvalFindings(
  changes: readonly PendingChange[],
  active: Manifest,
  proposed: ReadonlyMap<string, Manifest>,
): readonly Finding[] {
  return changes.map((change) => {
    const { what, count, missing } = describeChange(change, active);
    const next = proposed.get(change.id);
    const secrets = change.action.kind === 'secrets' ? change.action.change.secrets : [];
    const workloads = next
      ? [...next.workloads.keys(), ...active.workloads.keys()].filter(
          (name) => next.workloads.get(name)?.text !== active.workloads.get(name)?.text,
        )
      : secrets.flatMap(({ name }) => usersOf(active).get(name) ?? []);
    const [application, ...others] = new Set(
      workloads.map(
        (name) => (next?.workloads.get(name) ?? active.workloads.get(name))?.application,
      ),
    );
    const names = [...new Set(workloads)].join(', ');
    const title = next && names !== '' ? `the update of ${names}` : what;
    return {
      check: 'approvals',
      state: 'warning',
      found: `${title} has ${count} of ${change.needed} approvals`,
      next: `ask ${missing.join(' or ')} to run witan approve --proposal ${change.id}`,
      ...(others.length === 0 && application && { application }),
    };
  });
}

/** One finding for each application that needs a secret without a value. */
export function secretFindings({ secrets }: SecretList, active: Manifest): readonly Finding[] {
  const stored = new Set(secrets.filter(({ deleted }) => !deleted).map(({ name }) => name));
  const lacking = [...usersOf(active)]
    .filter(([name]) => !stored.has(name))
    .flatMap(([name, users]) => users.map((workload) => ({ name, workload })));
  const groups = Map.groupBy(lacking, (one) => active.workloads.get(one.workload)?.application);
  return [...groups].map(([application, same]) => {
    const names = [...new Set(same.map(({ name }) => name))];
    const workloads = [...new Set(same.map(({ workload }) => workload))].join(', ');
    const [first = 'NAME'] = names.length === 1 ? names : [];
    return {
      check: 'secrets',
      state: 'warning',
      found: `new pods of ${workloads} cannot start without a value for ${names.join(', ')}`,
      next: `witan secret set ${first} --from-file FILE`,
      ...(application && { application }),
    };
  });
}
