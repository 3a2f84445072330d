/** Defines `witan evidence`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, repeatable, required, type Definition, type Flags } from '../define.ts';
import { CACHE, KATA_GUEST, MINIMUM_TCB } from '../flags.ts';

const PLATFORM: Flags = {
  '--endorsements <path>': repeatable('file or directory with the certificates for --evidence'),
  '--at <time>': 'verify --evidence as of this time (default: now)',
  '--trust-root <file>': repeatable('also trust this root for --evidence (dangerous)'),
  ...MINIMUM_TCB,
};

export const EVIDENCE_COMMANDS: readonly Definition[] = [
  group('evidence', 'show, verify and collect attestation evidence, without a cluster'),
  command('evidence show <file>', {
    description: 'print evidence, an event log, endorsements or a RIM field by field, unverified',
    example: 'witan evidence show report.bin',
    run: async (context, file) => (await import('./show/show.ts')).showEvidence(context, file),
  }),
  command('evidence verify <file>', {
    description:
      'verify evidence offline and print every check; exits with code 3 if it is rejected',
    flags: {
      '--endorsements <path...>':
        'files or directories with certificates, CRLs, collateral and OCSP responses',
      '--collateral <file>': 'Intel collateral as one JSON object',
      '--reference-values <file>':
        'expected measurements, or a manifest (default: only check that it is genuine)',
      '--at <time>': 'verify as of this time, such as 2026-06-01T00:00:00Z (default: now)',
      '--trust-root <file...>':
        'also trust this root certificate, besides those of the vendors (dangerous)',
      '--report-data <hex>': 'the 64 bytes of report data that the evidence must contain',
      '--nonce <text>':
        'nonce given to witan evidence collect, or for GPUs 32 bytes in hex; ' +
        'replaces --report-data',
      '--quote-nonce <hex>': 'Azure: nonce of the vTPM quote; replaces --nonce',
      '--event-log <file>': 'TDX: event log (CCEL) that must reproduce the RTMRs of the quote',
      '--allow-debug': 'accept a guest that its host can debug; reference values override this',
      '--allow-unknown-revocation': 'NVIDIA: accept certificates without an OCSP response',
      '--token <file>': 'if accepted, write the result as a signed EAR token (JWT)',
      '--token-profile <name>':
        'form of the token: veraison-2023 (default), or ietf-05 for readers of current drafts',
      '--signing-key <file>': 'private key for --token: P-256, P-384 or Ed25519, as PEM or JWK',
      '--jwks <file>': 'write the public key that verifies the token',
    },
    example: 'witan evidence verify report.bin --endorsements vcek.der ask_ark.pem crl.der',
    exitCodes: VERIFY_CODES,
    run: async (context, ...rest) =>
      (await import('./verify/verify.ts')).verifyEvidence(context, ...rest, context.ports.clock),
  }),
  command('evidence reference-values <directory>', {
    description: 'compute the reference values for witan install from an unpacked Kata release',
    flags: {
      ...KATA_GUEST,
      '--allow-open-default-policy':
        'add no kernel parameters, and accept that the host can bypass the guest policy',
      '--default-policy-denies':
        'the same, for an image that you built with a default policy that denies every request',
      '--evidence <file>': repeatable(
        'report or quote to take the minimum TCB and RTMR0 from; it is verified',
      ),
      ...PLATFORM,
      '--rtmr0 <digests>': 'TDX: accepted values instead of --evidence, or "any"',
      '--coordinator-memory <size>': 'TDX: the Coordinators’ memory limit that RTMR0 covers',
      '--max-vcpus <n>': { help: 'measure machines with up to this many vCPUs', default: '64' },
      '--explain <digest|file>':
        'write nothing; find the vCPU count and setting that give a refused measurement',
      '--into <file>': 'add the class to this file, or replace it there',
      '--out <file>': 'file to write (default: guest-image.json, or that of --into)',
    },
    example:
      'witan evidence reference-values kata/ --runtime-class kata-qemu-snp --evidence report.bin',
    exitCodes: VERIFY_CODES,
    run: async (context, ...rest) =>
      (await import('./kata/reference-values.ts')).kataReferenceValues(
        context,
        ...rest,
        context.ports.clock,
      ),
  }),
  command('evidence gpu-values', {
    description: 'verify NVIDIA’s reference manifests (RIMs), and write GPU reference values',
    flags: {
      '--evidence <file>': repeatable('evidence of GPUs whose firmware to accept'),
      '--rim-id <id>': repeatable('RIM to download, such as NV_GPU_DRIVER_GH100_595.58.03'),
      '--rim <file>': repeatable('RIM to use instead of a download'),
      '--rim-url <url>': {
        help: 'RIM service or mirror',
        default: 'https://rim.attestation.nvidia.com',
      },
      '--ocsp <path>': repeatable('file or directory with OCSP responses for the RIMs’ signers'),
      '--ocsp-max-age <hours>':
        'how long Coordinators accept an OCSP response (default: until it expires)',
      '--at <time>': 'verify as of this time (default: now)',
      '--out <file>': { help: 'file to write', default: 'gpu-values.json' },
      ...CACHE,
    },
    example: 'witan evidence gpu-values --evidence gpus.json',
    exitCodes: VERIFY_CODES,
    run: async (context, ...rest) =>
      (await import('./gpu/values.ts')).gpuValues(context, ...rest, context.ports.clock),
  }),
  command('evidence azure-values <image>', {
    description: 'compute the PCRs of an Azure pod VM from its unified kernel image',
    flags: {
      '--initdata <file>': 'initdata (TOML) that PCR 8 must match',
      '--evidence <file>': repeatable(
        'evidence of an Azure VM to take the paravisor and minimum TCB from; it is verified',
      ),
      ...PLATFORM,
      '--pin-paravisor': 'SEV-SNP: accept only the paravisors of --evidence, not their updates',
      '--out <file>': 'file for the reference values (default: standard output)',
    },
    example: 'witan evidence azure-values BOOTX64.EFI --evidence vm.json --out azure.json',
    exitCodes: VERIFY_CODES,
    run: async (context, ...rest) =>
      (await import('./azure/values.ts')).azureValues(context, ...rest, context.ports.clock),
  }),
  command('evidence measure', {
    description: 'compute SEV-SNP launch measurements; lists of values give every combination',
    flags: {
      '--firmware <file>': required('OVMF image built for SEV-SNP'),
      '--firmware-digest <hex>':
        'digest of the firmware’s pages, if the file contains only its end',
      '--kernel <file>': 'kernel for direct boot, which is part of the measurement',
      '--initrd <file>': 'initial RAM disk; use with --kernel',
      '--append <text>': 'kernel command line; use with --kernel',
      '--vcpus <numbers>': required('numbers of virtual CPUs, such as 4 or 1,2,4'),
      '--vcpu-type <types>': 'CPU models: names, family/model/stepping or 0x… (default: EPYC-v4)',
      '--vmm <kinds>': { help: 'virtual machine monitors: qemu, ec2 or gce', default: 'qemu' },
      '--guest-features <masks>': {
        help: 'values of SEV_FEATURES; 0x21 with debug swap',
        default: '0x1',
      },
      '--evidence <file>': repeatable(
        'report to take the product and minimum TCB from; it is verified',
      ),
      ...PLATFORM,
      '--into <file>': 'reference values file in which to replace the measurement',
      '--out <file>': 'file for the reference values (default: standard output)',
    },
    example: 'witan evidence measure --firmware OVMF.fd --kernel vmlinuz --vcpus 1,2,4',
    exitCodes: VERIFY_CODES,
    run: async (context, ...rest) =>
      (await import('./measure.ts')).measureLaunch(context, ...rest, context.ports.clock),
  }),
  command('evidence collect', {
    description: 'collect fresh attestation evidence from this machine',
    flags: {
      '--report-data <hex>': 'the exact 64 bytes of report data to include',
      '--nonce <text>': "verifier's nonce, included as a hash (default: random)",
      '--source <name>': {
        help: 'configfs, guest-components, azure, or auto for the first one available',
        default: 'auto',
      },
      '--out <file>':
        'file for the evidence (default: standard output, as base64 or, on Azure, JSON)',
    },
    example: 'witan evidence collect --nonce today-17 --out evidence.bin',
    run: async (context, ...rest) =>
      (await import('./collect.ts')).collectEvidence(
        context,
        ...rest,
        context.ports.evidenceProvider,
      ),
  }),
];
