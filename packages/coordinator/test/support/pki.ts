/** A leader's state with the certificates and CRLs that it hands out. */
import { generateKeyPairSync, hash, verify, X509Certificate } from 'node:crypto';
import { parseCrl } from '@witan/attestation';
import { Secret, sha256Hex, type Sha256Hex } from '@witan/core';
import { createVolumeKey, nodeCrypto, spkiOf } from '@witan/keys';
import { rotationOfText, type RotationStep, type Workload } from '@witan/manifest';
import type { Cluster } from '@witan/replica';
import {
  CERTIFICATES_SINCE,
  StateMachine,
  type CommandResult,
  type VolumeStep,
} from '@witan/state-machine';
import { ClusterRevocations } from '../../src/services/trust/revocations.ts';
import { Signing } from '../../src/services/trust/signing.ts';
import { TrustWatch } from '../../src/services/trust/trust-watch.ts';
import { handOut } from '../../src/services/workload/workload.ts';
import { LeaderState } from './state.ts';

export const DAY_MS = 86_400_000;
const publicKey = spkiOf(generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey);

export interface Chain {
  readonly leaf: X509Certificate;
  readonly meshCa: X509Certificate;
}

export class Pki extends LeaderState {
  override supported: number | undefined = CERTIFICATES_SINCE;
  readonly cluster: Cluster = {
    clusterId: this.machine.clusterId,
    seeds: { of: () => new Secret(this.seed.expose()) },
    state: { machine: this.machine },
  } as never;
  revocations: ClusterRevocations = new ClusterRevocations(this.cluster, this.clock, 2 ** 21);
  readonly context: Parameters<typeof handOut>[0] = {
    revocationsOf: () => this.revocations,
    signing: new Signing(this.clock),
    trustWatch: new TrustWatch(),
  };
  /** A replica that started from a snapshot, and applies the same commands. */
  follower: StateMachine | undefined;
  readonly #volumes = new Map<string, ReturnType<typeof createVolumeKey> & { counter: number }>();

  addFollower(): void {
    this.follower = StateMachine.decodeSnapshot(this.machine.encodeSnapshot(), this.options);
  }

  override apply(command: Uint8Array): CommandResult {
    this.follower?.apply(this.follower.appliedIndex + 1, command, nodeCrypto);
    return super.apply(command);
  }

  /** @returns whether the mesh CA stayed */
  async update(workloads: Record<string, object>, top?: object): Promise<boolean> {
    const before = this.machine.meshCaCertificate;
    await this.must('manifest-set', this.set(workloads, top));
    return before === this.machine.meshCaCertificate;
  }

  async rotate(...steps: readonly string[]): Promise<void> {
    for (const one of steps)
      this.apply(await this.stepCommand(rotationOfText(one) as RotationStep));
  }

  /** Issues a certificate to the workload's only key. */
  async certify(workload: string, ordinal?: number, tokenSha256?: Sha256Hex): Promise<Chain> {
    this.spkiSha256 = hash('sha256', workload);
    const instance = ordinal === undefined ? undefined : { ordinal, tokenSha256 };
    const result = await this.issue(workload, this.newKey(), instance);
    if (result.kind !== 'issued') throw new Error(result.kind);
    const entry = this.machine.manifest?.workloads.get(workload) as Workload;
    const recipient = { publicKey, meshVersion: 1 };
    const given = handOut(this.context, this.cluster, entry, result.record, recipient);
    const leaf = new X509Certificate(given.certificate ?? '');
    return { leaf, meshCa: new X509Certificate(given.meshCaCertificate ?? '') };
  }

  /** Makes a new pod the holder of the workload's volume `data`. @returns its token */
  async displace(workload: string): Promise<Sha256Hex> {
    const [name, { generation }] = [{ workload, volume: 'data', ordinal: 0 }, this.machine];
    const use = (request: VolumeStep): Promise<void> =>
      this.must('volume-used', this.run({ kind: 'use-volume', name, generation, request }));
    const { id, key, counter } = this.#volumes.get(workload) ?? {
      ...createVolumeKey(),
      counter: 0,
    };
    this.#volumes.set(workload, { id, key, counter: counter + 1 });
    if (counter === 0) {
      await use({ kind: 'create', id, key });
      await use({ kind: 'ready', id, sizeBytes: 1 });
    }
    const tokenSha256 = sha256Hex(hash('sha256', `${workload} ${counter}`));
    await use({ kind: 'open', id, counter, tokenSha256, sizeBytes: 1, key: undefined });
    await use({ kind: 'confirm', counter: counter + 1, tokenSha256 });
    return tokenSha256;
  }

  /** Records certificates until one is refused. @returns their number */
  async flood(workload: string, countMax: number): Promise<number> {
    let count = 0;
    while (count < countMax && (await this.issue(workload)).kind === 'issued') count += 1;
    return count;
  }

  /** What a peer concludes from the current CRLs. */
  verdicts(...chains: readonly Chain[]): string[] {
    const lists = this.revocations.current().lists.map((der) => parseCrl(der));
    return chains.map(({ leaf, meshCa }) => {
      const list = lists.find(({ issuer }) => leaf.raw.includes(Buffer.from(issuer.der)));
      if (!list || !verify('sha256', list.tbs, meshCa.publicKey, list.signature)) return 'no CRL';
      return list.revokedSerials.has(leaf.serialNumber.toLowerCase()) ? 'revoked' : 'valid';
    });
  }
}
