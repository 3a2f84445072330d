/** The public description in a backup. */
import { expect, it } from 'vitest';
import { utf8 } from '@witan/core';
import { decodeBackupDescription } from '@witan/manifest';
import { foundedState } from '@witan/state-machine/testing';
import { describeState } from '../../src/recovery/backup-description.ts';

it("leaves out the guest's configuration, which may hold credentials (I4)", () => {
  const entries = { 'witan.json': '{}', 'cdh.toml': 'password = "hunter2"\n' };
  const lines = Object.entries(entries).map(([name, text]) => `"${name}" = '''\n${text}'''\n`);
  const initdata = `version = "0.1.0"\nalgorithm = "sha256"\n\n[data]\n${lines.join('')}`;
  const bytes = describeState(foundedState(), utf8(initdata));
  expect(Buffer.from(bytes).includes('hunter2')).toBe(false);
  expect(decodeBackupDescription(bytes).initdata).toEqual([
    { name: 'witan.json', text: '{}' },
    { name: 'cdh.toml', text: undefined },
  ]);
});
