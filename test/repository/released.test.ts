import { appendFileSync, cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { skipUnless } from '@witan/testkit/needs';
import { expect, it } from 'vitest';
import { brokenShapes } from '../../scripts/api/compare-shapes.ts';
import { exportedShapes, type Members } from '../../scripts/api/shapes.ts';
import { API_DIRECTORY, recordOf } from '../../scripts/api/surface.ts';
import { toolRoot } from '../../scripts/gates/gate.ts';
import { checkReleased } from '../../scripts/gates/released.ts';
import { hasCommit, unpackRelease } from '../support/release.ts';
import { rendered, tree } from './fixture.ts';

const MODULE = `
interface Options { mode: 'a' | 'b'; retries?: number; onEvent(event: { at: number }): void }
interface Entry { id: string; code: 'X' | 'Y'; next?: Entry }
export declare function list(options: Options): Promise<readonly Entry[]>;
export declare class Store { constructor(path: string); close(): void }
export interface Limits { max: number }`;

function shapesOf(text: string): Members {
  return exportedShapes({ m: join(tree({ 'm.mts': text }), 'm.mts') });
}

let released: Members | undefined;

it.each([
  ['export interface', 'interface', 'm type Limits is gone'],
  ['max:', 'most:', 'Limits.max is gone'],
  ['close(): void', '', 'Store.close is gone'],
  ['path: string', 'path: string, size: number', 'Store.new(1) is now required'],
  ['retries?', 'retries', 'Options.retries is now required'],
  ["'a' | 'b'", "'a'", "Options.mode is no longer 'b'"],
  ['id: string', 'id: number', 'Entry.id is no longer string'],
  ['id: string', 'id?: string', 'Entry.id can now be undefined'],
  ['at: number', 'at: number | null', 'Options.onEvent.(0).at can now be null'],
  ['Promise<', 'Set<', 'm value list.=>.Promise<0> is gone'],
])('finds a type in which %j became %j', (from, to, finding) => {
  released ??= shapesOf(MODULE);
  expect(brokenShapes(released, shapesOf(MODULE.replace(from, to)))).toContain(finding);
});

it('accepts compatible changes of types', () => {
  const changed = MODULE.replaceAll('Entry', 'Renamed')
    .replace("'a' | 'b'", 'string; extra?: boolean')
    .replace("'Y'", "'Y' | 'Z'; size: number")
    .replace('at: number', 'at: number; kind: string')
    .replace('path: string', 'path?: string, size?: number');
  expect(brokenShapes(shapesOf(MODULE), shapesOf(changed))).toEqual([]);
});

it('keeps what only an earlier release had, and finds an unused exception', () => {
  const [first, second] = [
    { names: { run: '-a -b -c' }, types: {} },
    { names: { run: '-a' }, types: {} },
  ];
  const root = tree({
    [`${API_DIRECTORY}/01-a.json`]: recordOf(first, undefined),
    [`${API_DIRECTORY}/02-b.json`]: recordOf(second, first),
    [`${API_DIRECTORY}/exceptions.json`]: '{ "reason": ["run: -a is gone", "run: -c is gone"] }',
  });
  expect(rendered(checkReleased(root, second))).toEqual([
    `${API_DIRECTORY}/01-a.json run: -b is gone`,
    `${API_DIRECTORY}/exceptions.json remove the unused exception: run: -a is gone`,
  ]);
});

const PLANTED = [
  [
    'cli/src/commands/owner/command.ts',
    "'owner create'",
    "'owner make'",
    'witan owner create is gone',
  ],
  [
    'cli/src/commands/install/command.ts',
    "'--apply':",
    "'--apply <how>':",
    'witan install: --apply is gone',
  ],
  ['coordinator/src/config.ts', '--listen', '--bind', 'witan-coordinator: --listen is gone'],
  ['initializer/src/settings.ts', 'WITAN_', 'OTHER_', 'environment variables: WITAN_'],
  ['telemetry/src/metric-table.ts', 'applied_index', 'applied', 'witan_applied_index is gone'],
  [
    'initializer/src/mesh/proxy/telemetry.ts',
    'denials_total',
    'denied',
    'witan_mesh_denials_total is gone',
  ],
  ['client/src/sdk.ts', '{ CodedError', '{ type CodedError', 'module sdk: CodedError is gone'],
] as const;

it(
  'finds the export that 0.3.0 lost, and a planted break of each kind',
  {
    ...skipUnless(await hasCommit('0da65d28'), 'this clone lacks the release commit'),
    timeout: 180_000,
  },
  async () => {
    const root = join(tree({}), 'release');
    await unpackRelease('0da65d28', root);
    cpSync(join(toolRoot, API_DIRECTORY), join(root, API_DIRECTORY), { recursive: true });
    for (const [file, from, to] of PLANTED) {
      const path = join(root, 'packages', file);
      writeFileSync(path, readFileSync(path, 'utf8').replaceAll(from, to));
    }
    const protocol = join(root, 'packages/protocol/src/gen/witan/common/v1/calls_pb.js');
    appendFileSync(protocol, 'file_witan_common_v1_calls.messages[0].fields[0].number = 99;');
    const findings = rendered(checkReleased(root)).join('\n');
    for (const [, , , finding] of PLANTED) expect(findings).toContain(finding);
    expect(findings).toMatch(/message witan\.common\.v1\.\w+: \w+=1:\w+ is gone/);
    expect(findings).toContain('sdk value backoffMs is gone');
  },
);
