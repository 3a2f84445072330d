/** The commands `witan evidence …` and their options, for commander. */
import type { Command } from 'commander';
import type { Clock } from '@witan/core';
import { finish, type JsonOption, list, type RunCommand } from '../../options.ts';
import type { AzureValuesOptions } from './azure/values.ts';
import type { CollectEvidenceOptions, ProviderOf } from './collect.ts';
import { addGpuValues } from './gpu/add-gpu-values.ts';
import type { ReferenceValuesOptions } from './kata/reference-values.ts';
import type { MeasureOptions } from './measure.ts';
import type { VerifyEvidenceOptions } from './verify/verify.ts';

/** What the commands reach outside for. Default: this machine. */
export interface EvidencePorts {
  readonly clock?: Clock | undefined;
  /** Called once per `collect`, with the source that the user chose. */
  readonly provider?: ProviderOf | undefined;
}

/** Adds the group `evidence`. */
export function addEvidence(program: Command, run: RunCommand, ports: EvidencePorts): void {
  const group = program
    .command('evidence')
    .description('show, verify and collect attestation evidence, without a cluster');
  addShow(group, run);
  addVerify(group, run, ports);
  addReferenceValues(group, run, ports);
  addGpuValues(group, run, ports.clock);
  addAzureValues(group, run, ports);
  addMeasure(group, run, ports);
  addCollect(group, run, ports);
}

function addShow(group: Command, run: RunCommand): void {
  const command = group
    .command('show <file>')
    .description('print evidence, an event log, endorsements or a RIM field by field, unverified');
  finish(command, 'witan evidence show report.bin').action((file: string, options: JsonOption) =>
    run(options, async (context) => (await import('./show/show.ts')).showEvidence(context, file)),
  );
}

function addVerify(group: Command, run: RunCommand, { clock }: EvidencePorts): void {
  const command = group
    .command('verify <file>')
    .description(
      'verify evidence offline and print every check; exits with code 3 if it is rejected',
    )
    .option(
      '--endorsements <path...>',
      'files or directories with certificates, CRLs, collateral and OCSP responses',
    )
    .option('--collateral <file>', 'Intel collateral as one JSON object')
    .option(
      '--reference-values <file>',
      'expected measurements, or a manifest (default: only check that it is genuine)',
    )
    .option('--at <time>', 'verify as of this time, such as 2026-06-01T00:00:00Z (default: now)')
    .option(
      '--trust-root <file...>',
      'also trust this root certificate, besides those of the vendors (dangerous)',
    )
    .option('--report-data <hex>', 'the 64 bytes of report data that the evidence must contain')
    .option(
      '--nonce <text>',
      'nonce given to witan evidence collect, or for GPUs 32 bytes in hex; replaces --report-data',
    )
    .option('--quote-nonce <hex>', 'Azure: nonce of the vTPM quote; replaces --nonce')
    .option(
      '--event-log <file>',
      'TDX: event log (CCEL) that must reproduce the RTMRs of the quote',
    )
    .option(
      '--allow-debug',
      'accept a guest that its host can debug; reference values override this',
    )
    .option('--token <file>', 'if accepted, write the result as a signed EAR token (JWT)')
    .option(
      '--token-profile <name>',
      'form of the token: veraison-2023 (default), or ietf-05 for readers of current drafts',
    )
    .option(
      '--signing-key <file>',
      'private key for --token: P-256, P-384 or Ed25519, as PEM or JWK',
    )
    .option('--jwks <file>', 'write the public key that verifies the token');
  const example = 'witan evidence verify report.bin --endorsements vcek.der ask_ark.pem crl.der';
  finish(command, example).action((file: string, options: VerifyEvidenceOptions & JsonOption) =>
    run(options, async (context) =>
      (await import('./verify/verify.ts')).verifyEvidence(context, file, options, clock),
    ),
  );
}

function addReferenceValues(group: Command, run: RunCommand, { clock }: EvidencePorts): void {
  const command = group
    .command('reference-values <directory>')
    .description('compute the reference values for witan install from an unpacked Kata release')
    .requiredOption('--runtime-class <name>', 'class to measure, such as kata-qemu-snp-runtime-rs')
    .option(
      '--disable-acpi-code',
      'also keep the guest from running the host’s ACPI code (untested on hardware)',
    )
    .option('--serve-evidence', 'let pods get evidence from the guest components, as GPUs need')
    .option(
      '--allow-open-default-policy',
      'add no kernel parameters, and accept that the host can bypass the guest policy',
    )
    .option(
      '--default-policy-denies',
      'the same, for an image that you built with a default policy that denies every request',
    )
    .option('--drop-in <file>', 'drop-in that the nodes have in config.d (repeatable)', list)
    .option('--config <file>', 'Kata configuration (default: the release’s, for the class)')
    .option('--kata-version <version>', 'version of the release (default: its file VERSION)')
    .option(
      '--command-line <file>',
      'kernel command line, or a node’s journal that has it (default: calculated)',
    );
  withPlatform(command, 'report or quote to take the minimum TCB and RTMR0 from')
    .option('--rtmr0 <digests>', 'TDX: accepted values instead of --evidence, or "any"')
    .option('--max-vcpus <n>', 'measure machines with up to this many vCPUs', '64')
    .option('--vcpu-type <types>', 'SEV-SNP: CPU models (default: EPYC-v4, as Kata sets)')
    .option('--guest-features <masks>', 'SEV-SNP: SEV_FEATURES; 0x21 with debug swap', '0x1')
    .option(
      '--explain <digest|file>',
      'write nothing; find the vCPU count and setting that give a refused measurement',
    )
    .option('--into <file>', 'add the class to this file, or replace it there')
    .option('--out <file>', 'file to write (default: guest-image.json, or that of --into)');
  const example =
    'witan evidence reference-values kata/ --runtime-class kata-qemu-snp --evidence report.bin';
  finish(command, example).action((path: string, options: ReferenceValuesOptions & JsonOption) =>
    run(options, async (context) => {
      const { kataReferenceValues } = await import('./kata/reference-values.ts');
      await kataReferenceValues(context, path, options, clock);
    }),
  );
}

function addAzureValues(group: Command, run: RunCommand, { clock }: EvidencePorts): void {
  const command = group
    .command('azure-values <image>')
    .description('compute the PCRs of an Azure pod VM from its unified kernel image')
    .option('--initdata <file>', 'initdata (TOML) that PCR 8 must match');
  withPlatform(command, 'evidence of an Azure VM to take the paravisor and minimum TCB from')
    .option(
      '--pin-paravisor',
      'SEV-SNP: accept only the paravisors of --evidence, not their updates',
    )
    .option('--out <file>', 'file for the reference values (default: standard output)');
  const example = 'witan evidence azure-values BOOTX64.EFI --evidence vm.json --out azure.json';
  finish(command, example).action((path: string, options: AzureValuesOptions & JsonOption) =>
    run(options, async (context) =>
      (await import('./azure/values.ts')).azureValues(context, path, options, clock),
    ),
  );
}

/** Adds the options for values that describe the machine. */
function withPlatform(command: Command, evidence: string): Command {
  return command
    .option('--evidence <file>', `${evidence}; it is verified (repeatable)`, list)
    .option(
      '--endorsements <path>',
      'file or directory with the certificates for --evidence (repeatable)',
      list,
    )
    .option('--at <time>', 'verify --evidence as of this time (default: now)')
    .option('--trust-root <file>', 'also trust this root for --evidence (dangerous)', list)
    .option(
      '--minimum-tcb <levels>',
      'SEV-SNP: such as Genoa:bootloader=10,tee=0,snp=23,microcode=84 (repeatable); ' +
        'TDX: Intel’s TCB evaluation data number',
      list,
    );
}

function addMeasure(group: Command, run: RunCommand, { clock }: EvidencePorts): void {
  const command = group
    .command('measure')
    .description('compute SEV-SNP launch measurements; lists of values give every combination')
    .requiredOption('--firmware <file>', 'OVMF image built for SEV-SNP')
    .option(
      '--firmware-digest <hex>',
      'digest of the firmware’s pages, if the file contains only its end',
    )
    .option('--kernel <file>', 'kernel for direct boot, which is part of the measurement')
    .option('--initrd <file>', 'initial RAM disk; use with --kernel')
    .option('--append <text>', 'kernel command line; use with --kernel')
    .requiredOption('--vcpus <numbers>', 'numbers of virtual CPUs, such as 4 or 1,2,4')
    .option(
      '--vcpu-type <types>',
      'CPU models: names, family/model/stepping or 0x… (default: EPYC-v4)',
    )
    .option('--vmm <kinds>', 'virtual machine monitors: qemu, ec2 or gce', 'qemu')
    .option('--guest-features <masks>', 'values of SEV_FEATURES; 0x21 with debug swap', '0x1');
  withPlatform(command, 'report to take the product and minimum TCB from')
    .option('--into <file>', 'reference values file in which to replace the measurement')
    .option('--out <file>', 'file for the reference values (default: standard output)');
  const example = 'witan evidence measure --firmware OVMF.fd --kernel vmlinuz --vcpus 1,2,4';
  finish(command, example).action((options: MeasureOptions & JsonOption) =>
    run(options, async (context) =>
      (await import('./measure.ts')).measureLaunch(context, options, clock),
    ),
  );
}

function addCollect(group: Command, run: RunCommand, { provider }: EvidencePorts): void {
  const command = group
    .command('collect')
    .description('collect fresh attestation evidence from this machine')
    .option('--report-data <hex>', 'the exact 64 bytes of report data to include')
    .option('--nonce <text>', "verifier's nonce, included as a hash (default: random)")
    .option(
      '--source <name>',
      'configfs, guest-components, azure, or auto for the first one available',
      'auto',
    )
    .option(
      '--out <file>',
      'file for the evidence (default: standard output, as base64 or, on Azure, JSON)',
    );
  const example = 'witan evidence collect --nonce today-17 --out evidence.bin';
  finish(command, example).action((options: CollectEvidenceOptions & JsonOption) =>
    run(options, async (context) =>
      (await import('./collect.ts')).collectEvidence(context, options, provider),
    ),
  );
}
