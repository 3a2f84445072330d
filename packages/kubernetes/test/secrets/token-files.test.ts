/** The annotation `witan.dev/token-files`. */
import { readInitdata, SETTINGS_ENTRY } from '@witan/manifest';
import { expect, it } from 'vitest';
import { advising, pod, transform } from '../support/deployments.ts';

const annotated = (files: string, more: object = {}): string =>
  pod('', `  annotations: ${JSON.stringify({ 'witan.dev/token-files': files, ...more })}\n`);

it('measures the audiences, and chooses RS256 for Azure', () => {
  const { workloads, yaml } = transform(
    annotated('aws=sts.amazonaws.com, azure=api://AzureADTokenExchange, old:RS256=https://a?b=c'),
  );
  const settings = readInitdata(workloads[0]?.initdata ?? new Uint8Array()).get(SETTINGS_ENTRY);
  expect(JSON.parse(settings ?? '')).toHaveProperty('tokenFiles', [
    { name: 'aws', audience: 'sts.amazonaws.com', algorithm: 'ES256' },
    { name: 'azure', audience: 'api://AzureADTokenExchange', algorithm: 'RS256' },
    { name: 'old', audience: 'https://a?b=c', algorithm: 'RS256' },
  ]);
  expect(transform(yaml).yaml).toBe(yaml);
});

it.each([
  ['NAME=AUDIENCE', annotated('sts.amazonaws.com')],
  ['NAME=AUDIENCE', annotated('../key.pem=a')],
  ['NAME=AUDIENCE', annotated('a:HS256=a')],
  ['different names', annotated('a=b, a=c')],
  ['witan.dev/renewer', annotated('a=b', { 'witan.dev/renewer': 'false' })],
])('asks for %s in case %#', (advice, text) => {
  expect(() => transform(text)).toThrow(advising(advice));
});
