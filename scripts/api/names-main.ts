/**
 * Prints the public names of the source tree in the working directory, as JSON. It loads that
 * tree's modules, and relies only on files that every release has.
 */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { ScalarType, type DescEnum, type DescFile, type DescMessage } from '@bufbuild/protobuf';
import type * as Telemetry from '@witan/telemetry';
import { Command } from 'commander';
import { SETTING_KINDS } from '../reference/settings.ts';
import { MODULES } from './surface.ts';

const names: Record<string, string> = {};

function add(subject: string, words: readonly (string | undefined)[]): void {
  names[subject] = [...new Set(words.filter((word) => word !== undefined))].toSorted().join(' ');
}

async function load<Module = Record<string, unknown>>(path: string): Promise<Module> {
  return (await import(resolve(path))) as Module;
}

function addCommand(command: Command, parent: string): void {
  const flags = command.options.flatMap(({ long, short, required, optional, argChoices = [] }) =>
    [long, short]
      .filter((flag) => flag !== undefined)
      .flatMap((flag) => [
        ...(required ? [] : [flag]),
        ...(required || optional ? ['', ...argChoices].map((value) => `${flag}=${value}`) : []),
      ]),
  );
  const positions = command.registeredArguments.map((_, at) => `<${at + 1}>`);
  for (const name of [command.name(), ...command.aliases()]) {
    add(`${parent} ${name}`, [...flags, ...positions]);
    for (const child of command.commands) addCommand(child, `${parent} ${name}`);
  }
}

function addEnum({ typeName, values }: DescEnum): void {
  add(
    `enum ${typeName}`,
    values.map(({ name, number }) => `${name}=${number}`),
  );
}

function addMessage({ typeName, fields, nestedEnums, nestedMessages }: DescMessage): void {
  add(
    `message ${typeName}`,
    fields.map((field) => {
      const type =
        field.message?.name ?? field.enum?.name ?? ScalarType[field.scalar ?? 0]?.toLowerCase();
      const suffix = ['list', 'map'].includes(field.fieldKind) ? '[]' : '';
      return `${field.name}=${field.number}:${type}${suffix}`;
    }),
  );
  for (const one of nestedEnums) addEnum(one);
  for (const one of nestedMessages) addMessage(one);
}

async function addProtocol(): Promise<void> {
  for (const path of globSync('packages/protocol/src/gen/**/*_pb.js')) {
    const exported = Object.entries(await load<Record<string, DescFile>>(path));
    for (const [, file] of exported.filter(([name]) => name.startsWith('file_'))) {
      for (const one of file.enums) addEnum(one);
      for (const one of file.messages) addMessage(one);
      for (const { typeName, methods } of file.services) {
        add(
          `service ${typeName}`,
          methods.map(
            (one) => `${one.name}(${one.input.name}):${one.output.name}:${one.methodKind}`,
          ),
        );
      }
    }
  }
}

async function addMetrics(sources: readonly string[]): Promise<void> {
  const { METRICS, exposedName } = await load<typeof Telemetry>('packages/telemetry/src/index.ts');
  for (const [name, row] of Object.entries(METRICS)) {
    add(`metric ${exposedName(name, row)}`, [row.kind, ...('labels' in row ? row.labels : [])]);
  }
  // The mesh proxy has no table of its metrics.
  const proxy = sources.filter((text) => text.includes('# TYPE witan_mesh_')).join('\n');
  for (const [, name, kind] of proxy.matchAll(/'(\w+)',\s+'(counter|gauge)'/g))
    add(`metric witan_mesh_${name}`, [kind]);
}

const sources = globSync('packages/*/src/**/*.ts').map((path) => readFileSync(path, 'utf8'));
for (const { title, pattern } of SETTING_KINDS) {
  const uses = sources.flatMap((text) => [...text.matchAll(pattern)]);
  add(
    title.toLowerCase(),
    uses.map((match) => match[1] ?? match[2]),
  );
}
for (const [program, file] of [
  ['coordinator', 'config'],
  ['initializer', 'settings'],
] as const) {
  const usage = (await load(`packages/${program}/src/${file}.ts`))[
    `${program.toUpperCase()}_USAGE`
  ];
  add(`command witan-${program}`, String(usage).match(/--[a-z][\w-]*/g) ?? []);
}
// The type checker also lists a class that is exported only as a type.
for (const [name, path] of Object.entries(MODULES)) {
  if (existsSync(path)) add(`module ${name}`, Object.keys(await load<object>(path)));
}
const { scripts } = JSON.parse(readFileSync('package.json', 'utf8')) as { scripts: object };
add('npm scripts', Object.keys(scripts));
await addProtocol();
await addMetrics(sources);

// Each release assembles its commands differently, so take them at the moment of parsing.
Command.prototype.parse = function (): Command {
  addCommand(this, 'command');
  return this;
};
Command.prototype.parseAsync = function (): Promise<Command> {
  return Promise.resolve(this.parse());
};
await load('packages/devcluster/src/main.ts');
console.log(JSON.stringify(names));
