/** Connects the renewal loop to the Coordinators, and to the programs that use the pod's files. */
import type { KeyObject } from 'node:crypto';
import type { PodClient, Trust, TrustRequest } from '@witan/client';
import { anonymousClientFor, ATTEMPT_MS, outputOf, type Pod } from '../shared/pod.ts';
import { Session, type CurrentCredentials } from '../shared/session.ts';
import type { Announcer } from './announcer.ts';
import { WrittenCredentials, type LiveCredentials } from '../shared/live-credentials.ts';
import type { WrittenOutput } from '../shared/output.ts';
import { writeRemoval } from './removal.ts';
import { Renewal, type RenewalOptions } from './renew.ts';
import { isRefused } from '../shared/tokens/cache.ts';

export class Renewer {
  readonly session: Session;
  readonly #pod: Pod;
  readonly #announcer: Announcer;
  #live: WrittenCredentials | undefined;
  #isRemoved = false;
  #lastError: unknown;

  /** @param privateKey the key of the certificate that another process has written */
  constructor(pod: Pod, announcer: Announcer, privateKey: KeyObject | undefined) {
    this.session = new Session(pod, privateKey, () => this.#announce());
    this.#pod = pod;
    this.#announcer = announcer;
  }

  /** Follows the written files of a pod in the mesh. */
  async follow(): Promise<LiveCredentials> {
    return (this.#live ??= await WrittenCredentials.open(this.#pod.settings.outputDirectory));
  }

  /** Gets the trust bundle for a certificate that is already written. */
  async resume(written: WrittenOutput): Promise<CurrentCredentials> {
    return { ...written, trust: await this.#watch({}) };
  }

  async keepRenewed(first: CurrentCredentials, isTakenOver: boolean): Promise<void> {
    const { settings, signal, stderr, connection } = this.#pod;
    // A short --timeout applies only until the first response.
    this.session.setTimeout(ATTEMPT_MS);
    const options: RenewalOptions = {
      checkMs: settings.checkMs,
      signal,
      stderr,
      renew: () => this.session.renew(),
      trust: (request) => this.#watch(request),
      writeTrust: (trust) => this.session.writeTrust(trust),
      disconnect: () => connection.close(),
    };
    const renewal = isTakenOver
      ? await Renewal.takeOver(first, options)
      : new Renewal(first, options);
    if (this.#live !== undefined) this.#live.renewNow = () => renewal.checkNow();
    await renewal.run();
  }

  async #watch(request: TrustRequest): Promise<Trust> {
    try {
      const trust = await this.session.trust(request);
      this.#isRemoved = false;
      return trust;
    } catch (error) {
      // Between attestations, the connection repeats its last refusal.
      if (isRefused(error) && error !== this.#lastError) await this.#refused();
      this.#lastError = error;
      throw error;
    }
  }

  /** The pod keeps asking after its removal, because owners may roll that back. */
  async #refused(): Promise<void> {
    const { cluster, initdata, settings, stderr } = this.#pod;
    this.#announcer.refused();
    if (this.#isRemoved) return;
    const connect = (): Promise<PodClient> => anonymousClientFor(this.#pod);
    this.#isRemoved = await writeRemoval(connect, cluster, initdata, outputOf(settings));
    if (!this.#isRemoved) return;
    const proxy = initdata.mesh === undefined ? '' : ', and the proxy denies all connections';
    stderr(
      `witan-initializer: this pod of ${initdata.workload} was removed from the manifest: its ` +
        `certificate is revoked${proxy}; delete the pod, or undo the change with witan rollback\n`,
    );
    await this.#announce();
  }

  async #announce(): Promise<void> {
    await this.#live?.reload();
    await this.#announcer.written();
  }
}
