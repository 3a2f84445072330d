/** The text output of `witan generate`. */
import type { DeployedWorkload } from '@witan/kubernetes';
import { table } from '../../output/printer.ts';
import { describeMachine, type SizedWorkload } from '../machines.ts';
import type { Owner, Ownership } from '../../manifests/ownership.ts';

/** A longer list of secrets is only counted in the table. */
const SECRETS_CHARS_MAX = 32;
/** More workloads are only named, so that the output fits one screen. */
const ROWS_MAX = 4;

/** Files that were written. */
export interface Written {
  readonly manifest: string;
  /** Empty if the deployment went to standard output. */
  readonly deployments: readonly string[];
  /** Value of `--namespace`, which kubectl needs too. */
  readonly namespace?: string | undefined;
}

/** Workloads, files, owners and what to do next. */
export function describeResult(
  { manifest, deployments, namespace }: Written,
  workloads: readonly SizedWorkload[],
  ownership: Ownership,
  isVerbose: boolean,
): string {
  const rows = workloads.map(({ name, object, dnsNames, ipAddresses, hostData, ...rest }) => [
    `  ${name}`,
    object,
    counted(dnsNames.length + ipAddresses.length, 'name'),
    describeSecrets([...rest.secrets, ...rest.importedSecrets]),
    `${hostData.slice(0, 16)}…`,
    describeMachine(rest.machine),
  ]);
  const names = workloads.map(({ name }) => name).join(', ');
  const list =
    isVerbose || rows.length <= ROWS_MAX
      ? `\n${table(rows)}`
      : ` (--verbose shows details): ${names}\n`;
  const files = deployments.map((path) => `deployment  ${path}\n`).join('');
  const where = namespace === undefined ? '' : `--namespace ${namespace} `;
  const apply = where + deployments.map((path) => `-f ${path}`).join(' ');
  return (
    `${workloads.length} confidential workloads${list}` +
    `manifest    ${manifest}\n${files}${describeOwners(ownership)}` +
    `Next: witan set --manifest ${manifest} --owner-key KEY --endpoint HOST:PORT\n` +
    (deployments.length === 0 ? '' : `Then: kubectl apply ${apply}\n`)
  );
}

/** A last warning about pods without a policy; empty where there are none. */
export function describePolicies(workloads: readonly DeployedWorkload[]): string {
  const open = workloads.filter(({ isEnforced }) => !isEnforced).map(({ name }) => name);
  if (open.length === 0) return '';
  return `NOT ENFORCED for ${open.join(', ')}: the host can run any program in them\n`;
}

function describeOwners({ owners, thresholds }: Ownership): string {
  const { updateThreshold, recoveryThreshold } = thresholds;
  const having = (role: string): readonly Owner[] =>
    owners.filter(({ roles }) => roles.includes(role));
  const namesOf = (role: string): string =>
    having(role)
      .map(({ name }) => name)
      .join(', ');
  const updates =
    updateThreshold === undefined ? 'impossible' : `${updateThreshold} of ${namesOf('update')}`;
  const recovery =
    recoveryThreshold === undefined
      ? 'impossible: a cluster without a running replica is lost'
      : `${recoveryThreshold} of ${namesOf('recovery')}`;
  const alone =
    updateThreshold === 1 && having('update').length > 1
      ? '            each of them alone may change everything; see --threshold\n'
      : '';
  return `updates     ${updates}\n${alone}recovery    ${recovery}\n`;
}

function describeSecrets(names: readonly string[]): string {
  if (names.length === 0) return 'no secrets';
  const list = names.join(', ');
  return list.length > SECRETS_CHARS_MAX ? counted(names.length, 'secret') : `secrets: ${list}`;
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
