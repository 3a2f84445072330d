/** What a company does to its cluster: upgrades, previews, CronJobs and rotations. */
import { REVISIONS_SINCE } from '@witan/manifest';
import { hasStableCa } from '@witan/state-machine';
import { owner, revisionOf, type TestRevision } from '@witan/state-machine/testing';
import { Pods } from './pods.ts';
import { DAY_MS, Fault, type State } from './state.ts';

const REVISIONS_KEPT = 10;
const PREVIEW_SECRETS = 10;
const PREVIEW_VOLUMES = ['data', 'log', 'cache'];
const OUTAGE_MS = 3 * DAY_MS;

interface Revisions {
  readonly current: string;
  readonly accepted?: readonly string[];
  readonly revisions: readonly string[];
}

export class Company {
  readonly #state: State;
  readonly #workloads = new Map<string, object>();
  readonly #applications = new Map<string, Revisions>();
  /** The measurement of each application's current revision. */
  readonly #versions = new Map<string, string>();
  readonly #pods = new Set<Pods>();
  #builds: readonly string[];

  constructor(state: State) {
    this.#state = state;
    this.#builds = [state.unique()];
    this.#commit();
  }

  /** Like `witan helm upgrade --install`, it adds the new pods, and then retires the old ones. */
  upgrade(application: string, podCount: number, hasCronJob: boolean): void {
    const [previous, next] = [this.#versions.get(application), this.#state.unique()];
    const password = `${application}/db/password`;
    const revision = revisionOf(application, {
      documents: [next],
      secrets: { [password]: [1, application] },
    });
    const accept = (...measurements: readonly string[]): void => {
      const entry = {
        application,
        referenceValues: measurements.map((measurement) => ({ measurement })),
      };
      this.#workloads.set(application, {
        ...entry,
        secrets: [application],
        importedSecrets: [password],
      });
      // `witan generate` gives CronJobs this lifetime.
      if (hasCronJob)
        this.#workloads.set(`${application}-cron`, {
          ...entry,
          certificateLifetimeSeconds: DAY_MS / 1000,
        });
    };
    const { digest } = revision;
    const before = this.#applications.get(application);
    const revisions = [digest, ...(before?.revisions ?? [])].slice(0, REVISIONS_KEPT);
    const old = [...this.#pods].find(({ workload }) => workload === application);
    this.#versions.set(application, next);
    accept(next, ...(previous === undefined ? [] : [previous]));
    this.#applications.set(application, {
      current: before?.current ?? digest,
      ...(before && { accepted: [digest] }),
      revisions,
    });
    this.#commit(application, revision);
    this.#pods.add(new Pods(this.#state, application, podCount));
    if (old === undefined) return;
    accept(next);
    this.#applications.set(application, { current: digest, revisions });
    this.#retire(application, old);
  }

  /** An application with names that are never used again, which is removed with its data. */
  preview(): void {
    const state = this.#state;
    const application = `preview-${state.machine.generation}`;
    const names = Array.from({ length: PREVIEW_SECRETS }, (_, at) => `${application}/env/key${at}`);
    const secrets = Object.fromEntries(names.map((name) => [name, [1, name] as const]));
    const revision = revisionOf(application, { secrets });
    const entry = { application, referenceValues: [{ measurement: state.unique() }] };
    const database = `${application}-db`;
    this.#workloads.set(application, { ...entry, importedSecrets: names, transitKeys: ['unseal'] });
    this.#workloads.set(database, { ...entry, encryptedVolumes: PREVIEW_VOLUMES });
    this.#applications.set(application, { current: revision.digest, revisions: [revision.digest] });
    this.#commit(application, revision);
    const pods = new Pods(state, application, 1);
    for (const volume of PREVIEW_VOLUMES) state.createVolume(database, volume);
    state.createTransitKey(application, 'unseal');
    for (const name of [application, database]) this.#workloads.delete(name);
    this.#applications.delete(application);
    this.#retire(application, pods);
    if (this.#hasRevisions) state.purge();
  }

  runCronJob(application: string): void {
    this.#state.issue(`${application}-cron`, this.#state.unique());
  }

  upgradeCoordinators(): void {
    this.#builds = [this.#state.unique(), ...this.#builds];
    this.#commit();
    this.#state.replaceMembers();
    this.#builds = this.#builds.slice(0, 1);
    this.#commit();
  }

  rotate(step: string): void {
    this.#state.rotate(step);
    // The first update under a new seed replaces the mesh CA, whoever makes it.
    if (step === 'seed activate') this.#commit();
    else this.#notify(/^secret (.*)/.exec(step)?.[1]);
  }

  renewDue(): void {
    const leastMs = hasStableCa(this.#state.machine) ? OUTAGE_MS : 0;
    for (const pods of this.#pods) {
      if (pods.remainingMs < leastMs) throw new Fault(`${pods.workload} has renewed too late`);
      pods.renewIfDue();
    }
  }

  get #hasRevisions(): boolean {
    return this.#state.machine.versions.inUse >= REVISIONS_SINCE;
  }

  #retire(application: string, pods: Pods): void {
    this.#pods.delete(pods);
    this.#commit(application);
    if (!pods.isRevoked) throw new Fault(`retired pods of ${application} are not revoked`);
  }

  /** @param application the only one that changes, if any */
  #commit(application?: string, revision?: TestRevision): void {
    const document = {
      apiVersion: 'witan.dev/v1',
      coordinators: this.#builds.map((measurement) => ({ measurement })),
      owners: [{ name: 'platform', publicKey: owner.pem, roles: ['update'] }],
      updateThreshold: 1,
      workloads: Object.fromEntries(this.#workloads),
      ...(this.#hasRevisions && { applications: Object.fromEntries(this.#applications) }),
    };
    this.#state.setManifest(document, this.#hasRevisions ? revision : undefined);
    this.#notify(application);
  }

  #notify(changed: string | undefined): void {
    for (const pods of this.#pods) {
      const isOther = changed !== undefined && pods.workload !== changed;
      if (isOther && pods.isRevoked)
        throw new Fault(`I17: ${changed} has revoked ${pods.workload}`);
      if (pods.follow() && isOther && hasStableCa(this.#state.machine)) {
        throw new Fault(`I17: ${changed} has made ${pods.workload} renew`);
      }
      if (pods.isRevoked) throw new Fault(`${pods.workload} keeps a revoked certificate`);
    }
  }
}
