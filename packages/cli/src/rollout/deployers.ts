/** What a deploy key leaves to the owners, and what owners take from a deployer's record (I13). */
import { isDeepStrictEqual } from 'node:util';
import { listedSecrets, ownerOnlyFields } from '@witan/manifest';
import { withRevisions } from '../applications/merge.ts';
import { contentsOf } from '../applications/parts.ts';
import { CliError } from '../errors.ts';
import { openSigners } from '../owner-keys/signer.ts';
import { optionText, printable } from '../revisions/describe.ts';
import type { Revision } from '../revisions/revision.ts';
import { deployedBy, type Revisions } from '../revisions/store.ts';
import type { Session } from './session.ts';

/** A revision that a command has made. */
interface Made {
  readonly revisions: Revisions;
  readonly revision: Revision;
  readonly source?: Parameters<typeof withRevisions>[2]['source'];
  readonly allowed: Parameters<typeof withRevisions>[3];
}

const CONSENT = 'deployer-record';

/** For commands that change Kubernetes first. @throws CliError CLI_KEY_NOT_AN_OWNER */
export async function refuseDeployKey(
  { steps, keys, active }: Session,
  what: string,
): Promise<void> {
  if (active === undefined || active.manifest.deployers.size === 0) return;
  const application = deployedBy(active.manifest, await openSigners(steps.context, keys));
  if (application === undefined) return;
  const fields = { expected: 'the key of an owner', found: `a deploy key of ${application}` };
  throw new CliError('CLI_KEY_NOT_AN_OWNER', `only owners can ${what}`, { fields });
}

/** The fields of the manifest, besides the pods, that differ once the revision is rolled out. */
export function changedClaims({ revisions, revision, source, allowed }: Made): readonly string[] {
  const { application, reader } = revisions;
  if (reader === undefined) return [];
  const active = reader.deployment.manifest;
  const list = contentsOf(active).applications.get(application);
  const next = withRevisions(active, application, { part: revision.part, source, list }, allowed);
  return ownerOnlyFields(active, next, application);
}

/** What the owners' later upgrades would inherit from an outdated revision of theirs. */
export async function changedInheritance({
  revisions,
  revision,
}: Made): Promise<readonly string[]> {
  const [last] = revisions.approved;
  const [old, now] = [last?.options ?? [], revision.options];
  const isBound = isDeepStrictEqual(
    await revisions.binding(last),
    await revisions.binding(revision),
  );
  return [
    ...now.filter((one) => !old.includes(one)).map(optionText),
    ...old.filter((one) => !now.includes(one)).map((one) => `no ${optionText(one)}`),
    ...(isBound ? [] : ['the pods’ binding']),
  ];
}

/** The held keys that a revision adds or removes, and the shared values that it replaces. */
function changedSecrets({
  revisions: { application, reader, current },
  revision,
}: Made): readonly string[] {
  if (reader === undefined) return [];
  const { own, others } = listedSecrets(reader.deployment.manifest, application);
  const [before, after] = [current?.secrets ?? new Map<string, undefined>(), revision.secrets];
  const isAllowed = (name: string): boolean => {
    const [old, now] = [before.get(name), after.get(name)];
    if (isDeepStrictEqual(old, now)) return own.has(name) || before.has(name);
    return !others.has(name) && (own.has(name) || (old !== undefined && now !== undefined));
  };
  const names = new Set([...before.keys(), ...after.keys()]);
  return [...names].filter((name) => !isAllowed(name)).map((name) => `the held value ${name}`);
}

/** What makes a deployer's revision a proposal, in its first update or in its last. */
export function leftToOwners(made: Made): readonly string[] {
  const { revisions, revision } = made;
  if (!revisions.isDeployer) return [];
  const decisionsOf = ({ options, namespaces, helm }: Revision) =>
    Object.entries({ options, namespaces, release: [helm?.namespace, helm?.release] });
  const before = decisionsOf(revisions.current ?? revision);
  const changed = decisionsOf(revision).filter((one, at) => !isDeepStrictEqual(one, before[at]));
  return [
    ...changedClaims(made),
    ...changedSecrets(made),
    ...changed.map(([name]) => `the revision’s ${name}`),
  ];
}

/** @param found what an owner would take on a deployer's word @throws CliError */
export function requireConsent(
  found: readonly string[],
  { allowWeaker = [] }: { readonly allowWeaker?: readonly string[] },
): void {
  if (found.length === 0 || allowWeaker.includes(CONSENT)) return;
  const message =
    'a deployer’s record may have chosen these, so nothing was changed; review them with ' +
    '--dry-run and the option that the message names';
  const fields = { found: printable(found.join('; ')), option: `--allow-weaker ${CONSENT}` };
  throw new CliError('CLI_PROTECTION_DROPPED', message, { fields });
}

/** Tells owners whose record a change builds on. */
export function adviceOnAuthor(revisions: Revisions, revision: Revision): readonly string[] {
  const { current, isDeployer } = revisions;
  const advice = current?.isIgnored
    ? ['Warning: a deployer’s record of the current revision is invalid, and was ignored.']
    : [];
  if (isDeployer) return advice;
  if (!revisions.isApproved(revision))
    return [...advice, 'A deployer chose the pods and held values of this revision.'];
  if (current === undefined || revisions.isApproved(current)) return advice;
  return [
    ...advice,
    'A deployer made the current revision, and may have chosen the Secret values and ConfigMaps ' +
      'that stay. Options and image digests are inherited from the owners’ last revision.',
  ];
}
