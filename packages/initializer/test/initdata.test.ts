/** What the initializer takes out of a pod's initdata. */
import { writeInitdata } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { parseWorkloadInitdata, type WorkloadInitdata } from '../src/shared/initdata.ts';

const REFERENCE_VALUES = {
  tee: 'snp',
  measurement: ['ab'.repeat(48)],
  products: ['Genoa'],
  minimumTcb: { bootloader: 1, tee: 0, snp: 1, microcode: 1 },
  hostData: '0c'.repeat(32),
};

function read(contents: unknown, more: Readonly<Record<string, string>> = {}): WorkloadInitdata {
  const coordinator = { endpoints: ['witan:7070'], referenceValues: [REFERENCE_VALUES] };
  const settings = { apiVersion: 'witan.dev/v1', kind: 'Workload', workload: 'web', coordinator };
  const text = `${JSON.stringify({ ...settings, contents })}\n`;
  return parseWorkloadInitdata(writeInitdata({ ...more, 'witan.json': text }));
}

const DIGEST = `sha256:${'a'.repeat(64)}`;

describe('initdata of a workload', () => {
  it("may have texts for the guest's other programs", () => {
    const more = { 'aa.toml': "url = 'a'\n", 'cdh.toml': 'b = 1\n', 'policy.rego': 'package a\n' };
    expect(read(undefined, more)).toMatchObject({ workload: 'web', contents: new Map() });
  });

  it('says what volumes have to hold', () => {
    const { contents } = read({ settings: { 'sub/app.conf': DIGEST } });
    expect(contents.get('settings')?.get('sub/app.conf')).toBe(DIGEST);
  });

  it.each([
    ['a path that leaves its volume', { settings: { '../../witan/key.pem': DIGEST } }],
    ['a volume that is a path', { '../witan': { key: DIGEST } }],
    ['a digest of another kind', { settings: { key: 'md5:00' } }],
    ['something else than digests', { settings: 1 }],
    ['a list', []],
  ])('is refused with %s', (_what, contents) => {
    expect(() => read(contents)).toThrow(
      expect.objectContaining({ code: 'INITIALIZER_INITDATA_INVALID' }),
    );
  });
});
