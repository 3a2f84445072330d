/** Initdata that a pod already has, and protections that only its owner can drop (I13). */
import { gunzipSync, gzipSync } from 'node:zlib';
import { readInitdata } from '@witan/manifest';
import { expect, it } from 'vitest';
import { INITDATA_ANNOTATION } from '../src/index.ts';
import { pod, transform } from './support/deployments.ts';

const AA = '[token_configs.kbs]\nurl = "https://kbs.example.com"\n';
const TOML = `version = "0.1.0"\nalgorithm = "sha256"\n\n[data]\n"aa.toml" = '''\n${AA}'''\n`;
const packed = (text: string): string => gzipSync(text).toString('base64');
const annotated = (key: string, value: unknown): string =>
  pod('', `  annotations:\n    ${key}: ${JSON.stringify(value)}\n`);

it.each([
  ['in one line', packed(TOML)],
  ['wrapped as base64 prints it', `${packed(TOML).replaceAll(/.{76}/g, '$&\n')}\n`],
])('keeps the aa.toml of initdata %s', (_name, annotation) => {
  const { yaml } = transform(annotated(INITDATA_ANNOTATION, annotation));
  const made = gunzipSync(Buffer.from(/H4sI[\w+/=]+/.exec(yaml)?.[0] ?? '', 'base64'));
  expect(readInitdata(made).get('aa.toml')).toBe(AA);
});

it.each([
  ['sha384', packed(TOML.replace('sha256', 'sha384'))],
  ['basic strings', packed(TOML.replaceAll("'''", '"""'))],
  ['an unknown entry', packed(`${TOML}"agent.toml" = '''\nkbs.example.com\n'''\n`)],
  ['no compression', Buffer.from(TOML).toString('base64')],
  ['no encoding', TOML],
])('refuses initdata with %s, and does not quote it', (_name, annotation) => {
  const found = expect.stringMatching(/^(initdata in another form|another encoding)$/) as unknown;
  expect(() => transform(annotated(INITDATA_ANNOTATION, annotation))).toThrow(
    expect.objectContaining({
      code: 'KUBERNETES_FIELD_INVALID',
      fields: expect.objectContaining({ found }) as unknown,
    }),
  );
});

it('allows an old TDX kernel only where the annotation says so', () => {
  const key = 'witan.dev/allow-old-tdx-kernel';
  const variable = /name: WITAN_ALLOW_OLD_TDX_KERNEL\s+value: "true"/g;
  const { yaml } = transform(annotated(key, 'true'));
  expect(yaml.match(variable)).toHaveLength(2);
  const withdrawn = yaml.replace(`${key}: "true"`, `${key}: "false"`);
  expect(transform(withdrawn).yaml).not.toContain('WITAN_ALLOW_OLD_TDX_KERNEL');
  expect(transform(pod()).yaml).not.toContain('WITAN_ALLOW_OLD_TDX_KERNEL');
  expect(() => transform(annotated(key, 'yes'))).toThrow('invalid value');
});
