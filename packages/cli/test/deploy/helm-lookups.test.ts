/** Which differences from a rendering without the cluster count as the host's choice. */
import { describe, expect, it } from 'vitest';
import { chosenByHost } from '../../src/commands/helm/lookups.ts';
import type { OfflineRenderer } from '../../src/commands/helm/render.ts';

type Objects = readonly object[] | undefined;

const object = (kind: string, fields: object, metadata: object = {}): object => ({
  apiVersion: 'v1',
  kind,
  metadata: { name: 'db', ...metadata },
  ...fields,
});
const secret = (value: string): object => object('Secret', { data: { key: btoa(value) } });
const settings = (value: string): object => object('ConfigMap', { data: { key: value } });
const pod = (argument: string, annotations: object = {}): object =>
  object('Pod', { spec: { containers: [{ args: [argument] }] } }, { annotations });
const pem = (body: string): string =>
  `-----BEGIN CERTIFICATE-----\n${body}\n-----END CERTIFICATE-----\n`;

function compare(
  found: readonly object[],
  [one, other = one]: readonly Objects[],
  more: { readonly held?: readonly string[]; readonly upgrade?: Objects } = {},
): Promise<readonly string[]> {
  const filesOf = (objects: readonly object[]) => [
    { name: 'all.yaml', text: objects.map((each) => JSON.stringify(each)).join('\n---\n') },
  ];
  const renderer = (objects: Objects) => (isUpgrade: boolean) => {
    const chosen = isUpgrade ? more.upgrade : objects;
    return Promise.resolve(chosen && { files: filesOf(chosen), definitions: [] });
  };
  const offline = { first: renderer(one), second: renderer(other) } as unknown as OfflineRenderer;
  const { held = [] } = more;
  return chosenByHost(filesOf(found), { offline, namespace: 'shop', held, revision: 7 });
}

describe('a rendering with lookup', () => {
  it.each([
    ['a password', secret, 'p@ss word', 'aaa1', 'aab2'],
    ['a certificate of another length', secret, pem('AA\nBB\nC='), pem('MI\nXX'), pem('MI\nYY')],
    ['a password in a URL', secret, 'db://u:new@db/x', 'db://u:aa1@db/x', 'db://u:ab1@db/x'],
    ['an ID in a file', settings, 'a=1\nid=c-3\n', 'a=1\nid=a-1\n', 'a=1\nid=b-2\n'],
    ['the revision', pod, 'migrate-7 v1', 'migrate-1 v1', 'migrate-1 v1'],
  ])('may have %s', async (_name, make, found, one, other) => {
    expect(await compare([make(found)], [[make(one)], [make(other)]])).toEqual([]);
  });

  it.each([
    ['a supplied password', secret, 'known', 'mine', 'mine'],
    ['the rest of a URL', secret, 'db://u:new@evil/x', 'db://u:aa1@db/x', 'db://u:bb2@db/x'],
    ['a line after a password', secret, 'x\nadmin: true', 'aaa', 'bbb'],
    ['a fixed line of a file', settings, 'a=2\nid=c', 'a=1\nid=a', 'a=1\nid=b'],
    ['a command in place of an ID', settings, 'id=$(sh)', 'id=aa', 'id=bb'],
    ['an argument', pod, 'backdoor', 'hello', 'hello'],
  ])('must not change %s', async (_name, make, found, one, other) => {
    expect(await compare([make(found)], [[make(one)], [make(other)]])).toHaveLength(1);
  });

  it('must neither add nor remove a pod or a wish', async () => {
    const [plain, calling] = [pod('a'), pod('a', { 'witan.dev/egress': 'evil:443' })];
    expect(await compare([calling], [[plain]])).toEqual([
      'Pod db: metadata.annotations.witan.dev/egress',
    ]);
    expect(await compare([plain], [[calling]])).toHaveLength(1);
    expect(await compare([secret('a'), plain], [[secret('a')]])).toContain('Pod db: kind');
  });

  it('may differ in held keys, and in what is not signed', async () => {
    const budget = object('PodDisruptionBudget', {});
    const found = [budget, secret('placeholder'), pod('a', { 'checksum/secret': '1' })];
    const offline = [secret('mine'), pod('a', { 'checksum/secret': '2' })];
    expect(await compare(found, [offline], { held: ['shop/db/key'] })).toEqual([]);
  });

  it('is compared with an upgrade too, and is refused if nothing can be compared', async () => {
    const upgrade = [pod('existing')];
    expect(await compare(upgrade, [[pod('new')]], { upgrade })).toEqual([]);
    expect(await compare(upgrade, [undefined])).toHaveLength(1);
  });
});
