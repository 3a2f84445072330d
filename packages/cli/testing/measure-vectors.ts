/** Runs files of launch measurements with known answers through the product's calculations. */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { kernelImageDigest, snpLaunchDigests, tdxMrTd, tdxRtmr1 } from '@witan/attestation';
import { tdxRtmr2, type VmmKind } from '@witan/attestation';
import { handOffDigest, objectOf, objectsOf, stringOf, tdxRtmr0 } from '@witan/attestation/testing';
import type { Json, MemorySection } from '@witan/attestation/testing';
import { describeError, fromHex, isObject, toHex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { machineSize } from '@witan/kubernetes';
import { kataCommandLine } from '../src/kata/command-line.ts';
import { snpLaunches } from '../src/kata/registers.ts';
import { sizingOf } from '../src/kata/settings.ts';
import { mergeToml, parseToml, type TomlValue } from '../src/kata/toml.ts';
import { snpHostOf } from '../src/evidence/launch-options.ts';
import { stockConfiguration } from './kata-release.ts';

/** The result of one case. */
export interface Outcome {
  readonly name: string;
  readonly status: 'passed' | 'FAILED' | 'skipped';
  readonly notes: readonly string[];
}

/** Reads the file that an input names; undefined if it names none. */
type Read = (field: string) => Uint8Array | undefined;
type Calculate = (input: Json, read: Read) => Json;

const NONE = new Uint8Array();
const AGENT_KEYS =
  /^(launch_process_|cdh_api_|container_pipe_|debug_console_|enable_tracing|visible_)/;

const KINDS: Readonly<Record<string, Calculate>> = {
  snp(input, read) {
    const [kernel, initrd, commandLine] = [
      read('kernel'),
      read('initrd'),
      stringOf(input['append']),
    ];
    const host = snpHostOf({
      vcpuType: stringOf(input['vcpuType']) ?? 'EPYC-v4',
      guestFeatures: stringOf(input['guestFeatures']) ?? '0x1',
    });
    const plan = {
      firmware: read('firmware') ?? NONE,
      ...(kernel && { boot: { kernel, initrd: initrd ?? NONE, commandLine: commandLine ?? '' } }),
      vmms: [(stringOf(input['vmm']) ?? 'qemu') as VmmKind],
      vcpuCounts: [Number(input['vcpus'])],
    };
    return { measurement: snpLaunchDigests({ ...plan, ...host }, nodeCrypto)[0]?.digest };
  },
  mrtd: (_, read) => ({ mrTd: tdxMrTd(read('firmware') ?? NONE, nodeCrypto) }),
  kernel(_, read) {
    const digest = kernelImageDigest(read('kernel') ?? NONE, nodeCrypto);
    return { kernelDigest: toHex(digest), rtmr1: tdxRtmr1(digest, nodeCrypto) };
  },
  kata(input, read) {
    const runtime = input['runtime'];
    if (runtime !== 'go' && runtime !== 'runtime-rs') throw new Error('unknown runtime');
    const stock = parseToml(stockConfiguration(runtime, 'snp'), 'stock');
    const document = Object.entries(objectOf(input['configuration'])).reduce(
      (base, [key, value]) => mergeToml(base, dropInOf(key, value)),
      stock,
    );
    const configuration = { runtime, version: String(input['kata']), document } as const;
    const limits = {
      cpuMillis: Number(input['podCpuLimitMillis'] ?? 0),
      memoryBytes: Number(input['podMemoryLimitBytes'] ?? 0),
    };
    const { vcpus, memoryMiB } = machineSize(sizingOf(configuration), limits);
    const commandLine = kataCommandLine(configuration, vcpus);
    const [firmware, kernel] = [read('firmware'), read('kernel')];
    const files = firmware && kernel && { firmware, kernel, initrd: undefined };
    const host = snpHostOf({ guestFeatures: '0x1' });
    const measurement = files && snpLaunches(files, () => commandLine, [vcpus], host)[0]?.digest;
    const rtmr2 = tdxRtmr2(commandLine, undefined, nodeCrypto);
    return { vcpus, memoryMiB, commandLine, measurement, rtmr2 };
  },
  registers(input) {
    const digest = (field: string): Uint8Array => fromHex(String(input[field]));
    const handOff = handOffDigest(
      Number(input['memoryBytes']),
      input['sections'] as MemorySection[],
    );
    const acpi = (input['acpiDigests'] as readonly string[]).map((one) => fromHex(one));
    const [variables, bootOption] = [digest('cfvDigest'), digest('boot0000Digest')];
    return {
      hobDigest: toHex(handOff),
      rtmr0: tdxRtmr0({ handOff, variables, acpi, bootOption }),
      rtmr1: tdxRtmr1(digest('kernelDigest'), nodeCrypto),
    };
  },
};

/** Cases name a setting without its table, unless it is ambiguous (`agent.kata.enable_debug`). */
function dropInOf(key: string, value: unknown): Map<string, TomlValue> {
  const table = AGENT_KEYS.test(key) ? 'agent.kata' : 'hypervisor.qemu';
  const own = key === 'static_sandbox_resource_mgmt' ? 'runtime' : table;
  const path = /^(agent|hypervisor|runtime)\b/.test(key) ? key : `${own}.${key}`;
  const nested = path.split('.').reduceRight((inner, name) => ({ [name]: inner }), value);
  return tomlOf(nested) as Map<string, TomlValue>;
}

function tomlOf(value: unknown): TomlValue {
  if (Array.isArray(value)) return value.map(tomlOf);
  if (!isObject(value)) return value as TomlValue;
  return new Map(Object.entries(value).map(([key, inner]) => [key, tomlOf(inner)]));
}

/**
 * @param externalDirectory is searched for files that the index lists under `external`, besides
 *   their installed path
 */
export function runMeasureVectors(path: string, externalDirectory?: string): readonly Outcome[] {
  const index = objectOf(JSON.parse(readFileSync(path, 'utf8')));
  const external = new Map(
    Object.entries(objectOf(index['external'])).map(([name, file]) => {
      return [name, findExternal(objectOf(file), externalDirectory)] as const;
    }),
  );
  return objectsOf(index['cases']).map((vector): Outcome => {
    const [name, input] = [String(vector['name']), objectOf(vector['input'])];
    const absent = [...external].filter(([key, at]) => !at && Object.values(input).includes(key));
    if (absent.length > 0) {
      return {
        name,
        status: 'skipped',
        notes: absent.map(([key]) => `${key} is missing or differs`),
      };
    }
    const notes = problemsOf(vector, (field) => {
      const file = stringOf(input[field]);
      if (file === undefined) return undefined;
      return new Uint8Array(readFileSync(external.get(file) ?? resolve(dirname(path), file)));
    });
    return { name, status: notes.length === 0 ? 'passed' : 'FAILED', notes };
  });
}

function findExternal(file: Json, directory: string | undefined): string | undefined {
  const path = String(file['path']);
  return [path, ...(directory === undefined ? [] : [join(directory, basename(path))])].find(
    (one) =>
      existsSync(one) &&
      createHash('sha256').update(readFileSync(one)).digest('hex') === file['sha256'],
  );
}

function problemsOf(vector: Json, read: Read): readonly string[] {
  const calculate = KINDS[String(vector['kind'])];
  const expected = Object.entries(objectOf(vector['expected']));
  if (calculate === undefined) return [`unknown kind: ${String(vector['kind'])}`];
  if (expected.length === 0) return ['nothing is expected'];
  try {
    const found = calculate(objectOf(vector['input']), read);
    return expected
      .filter(([field, value]) => found[field] !== value)
      .map(
        ([field, value]) => `${field}: expected ${String(value)}, found ${String(found[field])}`,
      );
  } catch (error) {
    return [describeError(error)];
  }
}
