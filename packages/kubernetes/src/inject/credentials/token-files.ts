/** Makes the initializer and the renewer keep JWT-SVIDs in files, for cloud SDKs. */
import { textList } from '@witan/core';
import { annotation } from '../../annotations.ts';
import { asText, invalid, type Located } from '../../fields.ts';
import { RENEWER_NAME } from '../../objects/names.ts';
import type { Injector } from '../injector.ts';
import { RENEWER } from '../renewer.ts';

/** One file in `/witan/tokens`. */
interface TokenFile {
  readonly name: string;
  readonly audience: string;
  readonly algorithm: string;
}

const FILES_MAX = 16;
const ITEM = /^([a-z0-9][a-z0-9-]{0,62})(?::(ES256|RS256))?=([!-~]{1,512})$/;
/** The audiences of Microsoft Entra ID in all Azure clouds. It accepts only RS256. */
const AZURE = /^api:\/\/AzureADTokenExchange/i;

const TOKEN_FILES = annotation('witan.dev/token-files', (found) => ({
  ...found,
  value: readTokenFiles(found),
}));

/** Runs after the renewer was added. The audiences are measured. */
export const tokenFiles: Injector = {
  annotations: [TOKEN_FILES],
  inject({ requested, own, measured }) {
    const found = requested(TOKEN_FILES);
    if (found === undefined) return;
    measured['tokenFiles'] = found.value;
    if (own.has(RENEWER_NAME)) return;
    const expected = `${RENEWER.key}: "true", and for a Job Kubernetes 1.29 or later`;
    throw invalid({ ...found, value: 'a pod without the renewer' }, expected);
  },
};

function readTokenFiles(located: Located): readonly TokenFile[] {
  const files = textList(asText(located)).map((item) => {
    const [, name, algorithm, audience] = ITEM.exec(item) ?? [];
    if (name === undefined || audience === undefined) {
      throw invalid({ ...located, value: item }, 'NAME=AUDIENCE or NAME:RS256=AUDIENCE');
    }
    return { name, audience, algorithm: algorithm ?? (AZURE.test(audience) ? 'RS256' : 'ES256') };
  });
  const names = new Set(files.map(({ name }) => name));
  if (names.size === files.length && names.size >= 1 && names.size <= FILES_MAX) return files;
  throw invalid(located, `1 to ${FILES_MAX} files with different names, separated by commas`);
}
