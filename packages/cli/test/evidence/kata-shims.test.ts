/**
 * Command lines and machine sizes against the QEMU arguments of Kata 4.1.0's two real shims. They
 * were recorded with the shipped configurations of the TDX classes, the verity parameters of
 * `stockConfiguration`, each case's drop-in and annotations, and a script in place of QEMU.
 */
import { readFileSync } from 'node:fs';
import { machineSizes, podDemand } from '@witan/kubernetes';
import { expect, it } from 'vitest';
import { kataCommandLine } from '../../src/kata/command-line.ts';
import { checkCommandLine } from '../../src/kata/safety.ts';
import { sizingOf, type KataRuntime } from '../../src/kata/settings.ts';
import { mergeToml, parseToml } from '../../src/kata/toml.ts';
import { stockConfiguration } from '../../testing/kata-release.ts';

interface Launch {
  readonly runtime: KataRuntime;
  readonly cpuMillis: number;
  readonly memoryBytes: number;
  readonly dropIn?: string;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly vcpus: number;
  readonly memoryMiB: number;
  readonly commandLine: string;
}

const FILE = new URL('../support/kata-launches.json', import.meta.url);
const launches = JSON.parse(readFileSync(FILE, 'utf8')) as readonly Launch[];

it.each(launches)('$runtime with $cpuMillis m and $memoryBytes bytes: %#', (launch) => {
  const { runtime, dropIn = '', annotations = {}, vcpus, memoryMiB } = launch;
  const stock = parseToml(stockConfiguration(runtime, 'tdx'), 'stock');
  const document = mergeToml(stock, parseToml(dropIn, 'drop-in'));
  const configuration = { runtime, version: '4.1.0', document };
  const limits = { cpu: `${launch.cpuMillis}m`, memory: launch.memoryBytes };
  const spec = { value: { containers: [{ resources: { limits } }] }, path: 'spec' };
  const demand = podDemand(spec, { value: annotations, path: 'annotations' });
  expect(machineSizes(sizingOf(configuration), demand)).toEqual([{ vcpus, memoryMiB }]);
  expect(kataCommandLine(configuration, vcpus)).toBe(launch.commandLine);
});

it('refuses only the recorded launches with a debug console or without verity', () => {
  for (const { commandLine } of launches) {
    const check = (): unknown => checkCommandLine(commandLine, !commandLine.includes('root='));
    const isUnsafe = /agent\.debug_console|root=\/dev\/(?!dm-0)|verity_params(?!=)/.test(
      commandLine,
    );
    if (isUnsafe) expect(check, commandLine).toThrow('the host could run code');
    else expect(check, commandLine).not.toThrow();
  }
});
