/** A desk with a small Kata release, and the commands that lead from it to a manifest. */
import { snpLaunchDigests, CPU_SIGNATURES } from '@witan/attestation';
import { sampleFirmware, sampleKernel } from '@witan/attestation/testing';
import { nodeCrypto } from '@witan/keys';
import { writeKataRelease } from '../../testing/kata-release.ts';
import type { Desk, Said } from './desk.ts';

export const SNP_RS = 'kata-qemu-snp-runtime-rs';
export const TCB = ['--minimum-tcb', 'Genoa:bootloader=10,tee=0,snp=23,microcode=84'];
export const IMAGE = `registry.example.com/witan@sha256:${'11'.repeat(32)}`;

export interface Guest {
  readonly runtimeClass: string;
  readonly commandLine: string;
  readonly values: Readonly<Record<string, unknown>>;
  readonly digestsByVcpus?: Readonly<Record<string, readonly string[]>>;
  readonly launchRecord?: object;
}

/** The launch digest of the release's files, by the calculation that vectors confirm. */
export function digestOf(commandLine: string, vcpus: number, features = 1n): string {
  const plan = {
    firmware: sampleFirmware(),
    boot: { kernel: sampleKernel(), commandLine },
    vmms: ['qemu' as const],
    vcpuCounts: [vcpus],
    vcpuSignatures: [CPU_SIGNATURES.EPYC],
    guestFeatures: [features],
  };
  return snpLaunchDigests(plan, nodeCrypto)[0]?.digest ?? '';
}

export class KataFixture {
  readonly desk: Desk;

  private constructor(desk: Desk) {
    this.desk = desk;
  }

  static async on(desk: Desk): Promise<KataFixture> {
    await writeKataRelease(desk.path('kata'));
    return new KataFixture(desk);
  }

  async measure(runtimeClass: string, ...more: readonly string[]): Promise<Said> {
    const where = ['--runtime-class', runtimeClass, '--out', this.desk.path('guest.json')];
    const command = ['evidence', 'reference-values', this.desk.path('kata')];
    return await this.desk.witan([...command, ...where, ...more]);
  }

  /** Options for a drop-in with this text. */
  async dropIn(text: string): Promise<readonly string[]> {
    return ['--drop-in', await this.desk.write('drop-in.toml', text)];
  }

  async guests(): Promise<readonly [Guest, ...Guest[]]> {
    return (JSON.parse(await this.desk.read('guest.json')) as { guests: [Guest] }).guests;
  }

  async install(tee: string, ...more: readonly string[]): Promise<Said> {
    return await this.desk.witan([
      'install',
      '--tee',
      tee,
      '--image',
      IMAGE,
      '--reference-values-from',
      this.desk.path('guest.json'),
      '--reference-values',
      this.desk.path('values.json'),
      ...more,
    ]);
  }
}
