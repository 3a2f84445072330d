/**
 * A cluster's side of the volume protocol in memory: the real state machine and the real label
 * checks, without channels or consensus. It has the volume methods of a client.
 */
import { unixMillis, type Secret } from '@witan/core';
import { createSeed, decodeVolumeLabelUnverified, type Seed } from '@witan/keys';
import { volumeChangeBytes, type VolumeChange, type VolumeName } from '@witan/manifest';
import { approvalOf, type Edits } from '@witan/manifest/testing';
import type { CommandResult, VolumeStep, VolumeUsed } from '@witan/state-machine';
import {
  applyNext,
  issue,
  key,
  manifestBytes,
  newState,
  owner,
  setManifest,
  useVersion,
  type State,
} from '@witan/state-machine/testing';
import { PublicError } from '@witan/transport';
import {
  grantOf,
  openingStep,
  tokenDigest,
  volumeRefusal,
  type VolumeSource,
} from '../src/services/workload/volume-steps.ts';

/** Options of `VolumeAuthority`. The workload is `web`. */
export interface AuthorityOptions {
  /** Default: `data`. */
  readonly volumes?: readonly string[];
  /** Default: 2. */
  readonly ordinals?: number;
  /** Converts a refusal, such as into the error that a client would throw. */
  readonly refusal?: (error: PublicError) => Error;
}

interface Ref {
  readonly volume: string;
  readonly ordinal: number;
  readonly token: Uint8Array;
}

interface Issued {
  readonly label: Uint8Array;
  readonly counter: number;
  readonly sizeBytes: number;
}

type Opened = Issued & { readonly id: string; readonly dataKey: Secret } & (
    { readonly kind: 'format' } | { readonly kind: 'opened'; readonly found: number }
  );

export class VolumeAuthority {
  /** Tests may replace it, such as with a restored or recovered state. */
  state: State = newState();
  readonly seed: Seed = createSeed();
  /** Every step that was proposed, for tests that deliver one again. */
  readonly proposed: { readonly name: VolumeName; readonly step: VolumeStep }[] = [];
  readonly #refusal: (error: PublicError) => Error;
  #requests = 0;

  constructor({ volumes = ['data'], ordinals = 2, refusal }: AuthorityOptions = {}) {
    this.#refusal = refusal ?? ((error) => error);
    useVersion(this.state);
    this.setManifest({
      'workloads/web/encryptedVolumes': volumes,
      'workloads/web/ordinals': { count: ordinals },
    });
  }

  setManifest(edits: Edits): void {
    const change = { requestKey: this.#requestKey() };
    const { result } = applyNext(this.state, setManifest(this.state, manifestBytes(edits), change));
    if (result.kind !== 'manifest-set') throw new Error(JSON.stringify(result));
  }

  openVolume(request: Ref & { readonly labels: readonly Uint8Array[] }): Promise<Opened> {
    return this.#call(() => {
      const name = nameOf(request);
      const token = tokenDigest(request.token);
      const { step, found } = openingStep(this.#source(), name, token, request.labels);
      const used = this.#commit(name, step);
      const { label, dataKey } = grantOf(this.#source(), name, step, used);
      const { id, counter, sizeBytes } = used;
      const opened = { label, id, counter, sizeBytes, dataKey: dataKey() };
      return found === undefined
        ? { ...opened, kind: 'format' }
        : { ...opened, kind: 'opened', found };
    });
  }

  markVolumeReady(request: Ref & { id: string; sizeBytes: number }): Promise<void> {
    const { id, sizeBytes } = request;
    return this.#call(() => void this.#commit(nameOf(request), { kind: 'ready', id, sizeBytes }));
  }

  advanceVolume(request: Ref & { readonly sizeBytes: number }): Promise<Issued> {
    return this.#call(() => {
      const name = nameOf(request);
      const tokenSha256 = tokenDigest(request.token);
      const step = { kind: 'advance', tokenSha256, sizeBytes: request.sizeBytes } as const;
      const used = this.#commit(name, step);
      const { label } = grantOf(this.#source(), name, step, used);
      const { counter, sizeBytes } = decodeVolumeLabelUnverified(label);
      return { label, counter, sizeBytes };
    });
  }

  confirmVolume(request: Ref & { readonly counter: number }): Promise<void> {
    const tokenSha256 = tokenDigest(request.token);
    const step = { kind: 'confirm', tokenSha256, counter: request.counter } as const;
    return this.#call(() => void this.#commit(nameOf(request), step));
  }

  /** Issues the label of a step that was applied earlier. */
  grant(name: VolumeName, step: VolumeStep, used: VolumeUsed): Uint8Array {
    return grantOf(this.#source(), name, step, used).label;
  }

  /** Applies a step, as the log would deliver it. */
  apply(name: VolumeName, request: VolumeStep): CommandResult {
    const { generation } = this.state;
    const timeMs = unixMillis(3_000);
    return applyNext(this.state, { kind: 'use-volume', name, generation, request, timeMs }).result;
  }

  /** Applies a change with the owner's approval. */
  change(change: VolumeChange): CommandResult {
    const { clusterId, epoch, head: previousTransition, volumes } = this.state;
    const asked = { previousTransition, number: volumes.get(change).changes, change };
    const approvals = [approvalOf(owner, volumeChangeBytes({ clusterId, epoch, ...asked }))];
    const rest = { requestKey: this.#requestKey(), approvals, timeMs: unixMillis(4_000) };
    return applyNext(this.state, { kind: 'change-volume', ...asked, ...rest }).result;
  }

  /** Requests a certificate for a pod. */
  issue(pod: { readonly ordinal: number; readonly token?: Uint8Array } | undefined): CommandResult {
    const requestKey = this.#requestKey();
    const instance = pod && {
      ordinal: pod.ordinal,
      tokenSha256: pod.token && tokenDigest(pod.token),
    };
    const command = issue(this.state, { requestKey, serial: requestKey, instance });
    return applyNext(this.state, command).result;
  }

  #commit(name: VolumeName, step: VolumeStep): VolumeUsed {
    this.proposed.push({ name, step });
    const result = this.apply(name, step);
    if (result.kind === 'volume-used') return result;
    throw result.kind === 'refused' ? volumeRefusal(result) : new Error(result.kind);
  }

  #call<Value>(run: () => Value): Promise<Value> {
    try {
      return Promise.resolve(run());
    } catch (error) {
      if (!(error instanceof PublicError)) throw error;
      return Promise.reject(this.#refusal(error));
    }
  }

  #source(): VolumeSource {
    const { number } = this.state.rotations.seeds;
    return { view: this.state, seedOf: (wanted) => (wanted === number ? this.seed : undefined) };
  }

  #requestKey(): ReturnType<typeof key> {
    this.#requests += 1;
    return key(this.#requests);
  }
}

function nameOf({ volume, ordinal }: Ref): VolumeName {
  return { workload: 'web', volume, ordinal };
}
