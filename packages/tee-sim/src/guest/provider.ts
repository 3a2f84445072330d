/**
 * Evidence in a simulated guest: the unmodified attester provider, on a file system that the
 * simulated hardware serves.
 */
import { existsSync } from 'node:fs';
import type { EvidenceKind } from '@witan/attestation';
import { createTsmProvider, createVtpmProvider, isOnAzure } from '@witan/evidence';
import type { EvidenceProvider, TsmFileSystem, TsmKind, TsmProviderOptions } from '@witan/evidence';
import { TeeSimError } from '../errors.ts';
import { timingOf, withTiming } from '../hardware/timing.ts';
import { limitedVtpm } from '../hardware/vtpm.ts';
import { KEYS_VARIABLE, podHardware } from '../pod/pod-hardware.ts';
import { errnoError, withinLimit } from '../wire/errno.ts';
import { fromLinkText, toLinkText, TSM_FD_VARIABLE, type LinkAnswer } from '../wire/guest-link.ts';
import { hardwareLink, type HardwareLink } from './hardware-link.ts';
import { providerOf, withEndorsements, type NamedEndorsements } from '../hardware/endorsed.ts';

const KEY_DEVICE = '/dev/sev-guest';

/**
 * The guest's /sys/kernel/config/tsm/report, as `createTsmProvider` expects it.
 *
 * @param env environment of this process
 * @throws TeeSimError TEESIM_NO_HARDWARE unless the simulated hardware launched this process
 */
export function simulatedTsmFileSystem(env: NodeJS.ProcessEnv = process.env): TsmFileSystem {
  const link = hardwareLink(env);
  return {
    mkdir: async (path) => {
      requireDone(await link.request({ op: 'mkdir', path }), path);
    },
    rmdir: async (path) => {
      requireDone(await link.request({ op: 'rmdir', path }), path);
    },
    writeFile: async (path, data) => {
      requireDone(await link.request({ op: 'write', path, data: toLinkText(data) }), path);
    },
    readFile: async (path, bytesMax) => {
      const answer = await link.request({ op: 'read', path });
      if (answer.kind !== 'data') throw failure(answer, path);
      return withinLimit(path, fromLinkText(answer.data), bytesMax);
    },
  };
}

/**
 * An evidence provider for simulated guests of either TEE. Evidence includes certificates, CRLs and
 * collateral, because there is no vendor service to fetch them from.
 * @throws TeeSimError TEESIM_NO_HARDWARE unless the simulated hardware launched this process
 */
export function simulatedEvidenceProvider(
  env: NodeJS.ProcessEnv = process.env,
  options: Omit<TsmProviderOptions<TsmKind>, 'fs' | 'accept'> = {},
): EvidenceProvider<TsmKind> {
  const link = hardwareLink(env);
  const fs = withTiming(simulatedTsmFileSystem(env), timingOf(env));
  const provider = createTsmProvider({ ...options, fs, accept: ['snp', 'tdx'] });
  return withEndorsements(provider, async () => await fetchEndorsements(link));
}

/**
 * The same for a measured program that may also run in a pod of a cluster, where it has no daemon:
 * the program and its digest are the same in both.
 *
 * @param program its name in `PROGRAMS`
 * @throws TeeSimError TEESIM_NO_HARDWARE where there is neither; in a pod, with the first evidence
 */
export function simulatedProgramProvider(
  program: string,
  env: NodeJS.ProcessEnv = process.env,
): EvidenceProvider<EvidenceKind> {
  if (!isInPod(env))
    return isOnAzure(env) ? linkedVtpmProvider(env) : simulatedEvidenceProvider(env);
  // Created lazily, because that measures the program. Always SEV-SNP.
  let launched: Promise<EvidenceProvider<EvidenceKind>> | undefined;
  return {
    kind: isOnAzure(env) ? 'az-snp' : 'snp',
    collect: async (reportData, collectOptions) => {
      launched ??= podHardware(program, env).then((hardware) =>
        providerOf({ ...hardware, timing: timingOf(env) }),
      );
      return await (await launched).collect(reportData, collectOptions);
    },
  };
}

function linkedVtpmProvider(env: NodeJS.ProcessEnv): EvidenceProvider<EvidenceKind> {
  const link = hardwareLink(env);
  const service = limitedVtpm(async (nonce) => {
    const answer = await link.request({ op: 'vtpm', nonce: toLinkText(nonce) });
    if (answer.kind !== 'data') throw unexpected();
    return fromLinkText(answer.data);
  });
  return withEndorsements(createVtpmProvider(service), async () => await fetchEndorsements(link));
}

/** The GPUs of a measured program, as many as its pod asks for. */
export function simulatedGpuProvider(
  program: string,
  env: NodeJS.ProcessEnv = process.env,
): (nonce: Uint8Array, signal: AbortSignal, count: number) => Promise<Uint8Array> {
  let launched: ReturnType<typeof podHardware> | undefined;
  return async (nonce, _signal, count) => {
    if (isInPod(env)) return (await (launched ??= podHardware(program, env))).gpus(nonce, count);
    const answer = await hardwareLink(env).request({ op: 'gpus', nonce: toLinkText(nonce), count });
    if (answer.kind !== 'data') throw unexpected();
    return fromLinkText(answer.data);
  };
}

/** Derives a measured program's keys. Undefined in a pod that has a device for that. */
export function simulatedKeyDevice(
  program: string,
  env: NodeJS.ProcessEnv = process.env,
): ((request: Uint8Array) => Promise<Uint8Array>) | undefined {
  if (isInPod(env) && existsSync(KEY_DEVICE)) return undefined;
  return async (request) => {
    if (isInPod(env)) {
      const { keys } = await podHardware(program, env);
      if (keys === undefined) throw errnoError(KEY_DEVICE, 'ENOENT');
      return keys(request);
    }
    const answer = await hardwareLink(env).request({ op: 'key', request: toLinkText(request) });
    if (answer.kind !== 'data') throw failure(answer, KEY_DEVICE);
    return fromLinkText(answer.data);
  };
}

function isInPod(env: NodeJS.ProcessEnv): boolean {
  return env[TSM_FD_VARIABLE] === undefined && env[KEYS_VARIABLE] !== undefined;
}

async function fetchEndorsements(link: HardwareLink): Promise<NamedEndorsements> {
  const answer = await link.request({ op: 'endorsements' });
  if (answer.kind !== 'endorsements') throw unexpected();
  const parts = Object.entries(answer.parts).map(([name, text]) => [name, fromLinkText(text)]);
  return Object.fromEntries(parts) as NamedEndorsements;
}

function requireDone(answer: LinkAnswer, path: string): void {
  if (answer.kind !== 'done') throw failure(answer, path);
}

function failure(answer: LinkAnswer, path: string): Error {
  return answer.kind === 'errno' ? errnoError(path, answer.errno) : unexpected();
}

function unexpected(): TeeSimError {
  return new TeeSimError('TEESIM_ANSWER_MALFORMED', 'the hardware gave an unreadable answer');
}
