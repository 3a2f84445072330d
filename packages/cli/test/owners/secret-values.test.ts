/** What `witan secret set` refuses or notes about a value, before it sends anything. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { CommandContext } from '../../src/context.ts';
import { readValues } from '../../src/secrets/values.ts';
import { writeOutput } from '../../src/files.ts';
import { Desk } from '../support/desk.ts';

const ENC = 'ENC[AES256_GCM,data:AAAA,iv:AAAA,tag:AAAA,type:str]';
let desk: Desk;

beforeAll(async () => {
  desk = await Desk.open();
});
afterAll(() => desk.close());

const secret = (fields: object): string =>
  JSON.stringify({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'db', annotations: { 'witan.dev/held': 'true' } },
    ...fields,
  });

async function read(option: 'file' | 'fromFile', content: string | Uint8Array) {
  const path = desk.path('input');
  await writeOutput({ path, content });
  let notes = '';
  const context = { printer: { note: (text: string) => void (notes += text) } } as CommandContext;
  const values = await (option === 'file'
    ? readValues(context, undefined, { file: [path] })
    : readValues(context, 'name', { fromFile: path }));
  return { notes, value: Buffer.from([...values.values()][0] ?? []) };
}

it.each<readonly [string, 'file' | 'fromFile', string | Uint8Array]>([
  ['SOPS', 'file', secret({ stringData: { key: ENC }, sops: {} })],
  ['SOPS', 'file', secret({ data: { key: ENC } })],
  ['SOPS', 'file', JSON.stringify({ apiVersion: ENC, kind: ENC, sops: {} })],
  ['SOPS', 'file', `KEY=${ENC}\nsops_mac=${ENC}\n`],
  ['SOPS', 'fromFile', `KEY=${ENC}\nsops_mac=${ENC}\n`],
  ['SOPS', 'fromFile', Buffer.from(`\uFEFF{"data": "${ENC}"}`, 'utf16le')],
  ['argocd-vault-plugin', 'file', secret({ stringData: { key: '<path:kv/data/db#key>' } })],
  ['vals', 'file', secret({ stringData: { key: 'ref+vault://kv/db#/key' } })],
  ['Flux', 'file', secret({ stringData: { key: '${KEY}' } })],
  ['webhook', 'file', secret({ stringData: { key: 'vault:kv/data/db#key' } })],
  ['Kata', 'file', secret({ stringData: { key: 'sealed.e30.e30.c2ln' } })],
])('refuses a value that %s has yet to replace (case %#)', async (tool, option, content) => {
  await expect(read(option, content)).rejects.toThrow(new RegExp(`${tool}.*nothing was sent`));
});

it.each<readonly [RegExp, Buffer]>([
  [/UTF-16 with a byte-order mark/, Buffer.from('\uFEFFkey\r\n', 'utf16le')],
  [/UTF-16 with a byte-order mark/, Buffer.from('\uFEFFkey\n', 'utf16le').swap16()],
  [/UTF-16, and/, Buffer.from('key', 'utf16le')],
  [/UTF-32/, Buffer.from('fffe00006b000000', 'hex')],
  [/carriage return and a newline[^]*byte-order mark/, Buffer.from('\uFEFFkey\r\n')],
  [/ends with a newline/, Buffer.from('key\n')],
  [/may substitute/, Buffer.from('db://app:${KEY}@db')],
  [/^$/, Buffer.from('one\ntwo\n')],
  [/^$/, Buffer.from('00ff0080', 'hex')],
])('notes %s, and keeps the bytes', async (note, value) => {
  const notes = expect.stringMatching(note) as string;
  expect(await read('fromFile', value)).toEqual({ notes, value });
  const file = secret({ data: { key: value.toString('base64') } });
  expect(await read('file', file)).toEqual({ notes, value });
});
