/** The command `witan evidence gpu-values` and its options, for commander. */
import type { Command } from 'commander';
import type { Clock } from '@witan/core';
import { withCache } from '../../endorsements/endorsements-group.ts';
import { finish, list, type JsonOption, type RunCommand } from '../../../options.ts';
import type { GpuValuesOptions } from './values.ts';

/** Adds the command to the group `evidence`. */
export function addGpuValues(group: Command, run: RunCommand, clock: Clock | undefined): void {
  const command = group
    .command('gpu-values')
    .description('verify NVIDIA’s reference manifests (RIMs), and write GPU reference values')
    .option('--evidence <file>', 'evidence of GPUs whose firmware to accept (repeatable)', list)
    .option(
      '--rim-id <id>',
      'RIM to download, such as NV_GPU_DRIVER_GH100_595.58.03 (repeatable)',
      list,
    )
    .option('--rim <file>', 'RIM to use instead of a download (repeatable)', list)
    .option('--rim-url <url>', 'RIM service or mirror', 'https://rim.attestation.nvidia.com')
    .option(
      '--ocsp <path>',
      'file or directory with OCSP responses for the RIMs’ signers (repeatable)',
      list,
    )
    .option(
      '--ocsp-max-age <hours>',
      'how long Coordinators accept an OCSP response (default: until it expires)',
    )
    .option('--at <time>', 'verify as of this time (default: now)')
    .option('--out <file>', 'file to write', 'gpu-values.json');
  finish(withCache(command), 'witan evidence gpu-values --evidence gpus.json').action(
    (options: GpuValuesOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./values.ts')).gpuValues(context, options, clock),
      ),
  );
}
