/** The settings of a Kata configuration on which measurements and machine sizes depend. */
import type { Sizing } from '@witan/kubernetes';
import { CliError } from '../errors.ts';
import type { TomlTable, TomlValue } from './toml.ts';

/** Kata's two runtimes, which build different command lines and size machines differently. */
export type KataRuntime = 'go' | 'runtime-rs';

/** A merged configuration, and who reads it. */
export interface KataConfiguration {
  readonly runtime: KataRuntime;
  /** Release, such as `4.1.0`. */
  readonly version: string;
  readonly document: TomlTable;
}

/** Names of the tables that matter. */
export const HYPERVISOR = 'hypervisor.qemu';
export const AGENT = 'agent.kata';

/** Typed access to one table. An absent key has the zero value, as in Go and Rust. */
export class Table {
  readonly #values: TomlTable;
  readonly #name: string;

  constructor(values: TomlValue | undefined, name: string) {
    if (values !== undefined && !(values instanceof Map)) throw invalidKata(name, 'a table');
    this.#values = values ?? new Map<string, TomlValue>();
    this.#name = name;
  }

  /** The table with a dotted name. */
  static of({ document }: KataConfiguration, name: string): Table {
    const values = name
      .split('.')
      .reduce<TomlValue | undefined>(
        (table, key) => (table instanceof Map ? table.get(key) : table),
        document,
      );
    return new Table(values, name);
  }

  text(key: string): string {
    const value = this.#values.get(key) ?? '';
    if (typeof value === 'string') return value;
    throw invalidKata(`${this.#name}.${key}`, 'a string', typeof value);
  }

  flag(key: string): boolean {
    const value = this.#values.get(key) ?? false;
    if (typeof value === 'boolean') return value;
    throw invalidKata(`${this.#name}.${key}`, 'true or false', typeof value);
  }

  /** Negative numbers mean "as the host has it", which cannot be known here. */
  number(key: string, fallback = 0): number {
    const value = this.#values.get(key) ?? fallback;
    if (typeof value === 'number' && value >= 0 && value < 2 ** 32) return value;
    const found = typeof value === 'number' ? String(value) : typeof value;
    throw invalidKata(`${this.#name}.${key}`, 'a non-negative number', found);
  }

  tables(key: string): readonly Table[] {
    const value = this.#values.get(key) ?? [];
    const name = `${this.#name}.${key}`;
    if (Array.isArray(value)) return value.map((item) => new Table(item, name));
    throw invalidKata(name, 'an array of tables', typeof value);
  }
}

/** Whether a release is older than `major.minor`. */
export function isBefore(version: string, major: number, minor: number): boolean {
  const [ownMajor = 0, ownMinor = 0] = version.split('.').map((part) => Number.parseInt(part, 10));
  return ownMajor < major || (ownMajor === major && ownMinor < minor);
}

/** @throws CliError CLI_KATA_INVALID */
export function sizingOf(configuration: KataConfiguration): Sizing {
  const hypervisor = Table.of(configuration, HYPERVISOR);
  const isStatic = Table.of(configuration, 'runtime').flag('static_sandbox_resource_mgmt');
  const hasOverhead =
    configuration.runtime === 'runtime-rs' && !isBefore(configuration.version, 4, 0);
  const rule = hasOverhead ? 'overhead' : 'add';
  return {
    rule: isStatic ? rule : 'fixed',
    defaultVcpus: hypervisor.number('default_vcpus') || 1,
    defaultMemoryMiB: hypervisor.number('default_memory') || 2048,
    overheadVcpus: hasOverhead ? hypervisor.number('overhead_vcpus') : 0,
    overheadMemoryMiB: hasOverhead ? hypervisor.number('overhead_memory') : 0,
  };
}

/** The error for a release or a setting that cannot be measured. */
export function invalidKata(path: string, expected: string, found = 'something else'): CliError {
  const fields = { path, expected, found };
  return new CliError('CLI_KATA_INVALID', 'the Kata release cannot be measured', { fields });
}
