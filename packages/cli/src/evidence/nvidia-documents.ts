/** Recognises NVIDIA's documents by their content, without loading their parsers. */
import { isObject, utf8 } from '@witan/core';
import type { Content } from './encoding.ts';

/** GPU evidence, or a reference integrity manifest. */
export interface NvidiaDocument {
  readonly kind: 'evidence' | 'rim';
  readonly format: string;
  readonly encoding: string;
  readonly bytes: Uint8Array;
}

const EVIDENCE = { kind: 'evidence', format: 'NVIDIA GPU evidence' } as const;
const RIM = { kind: 'rim', format: 'NVIDIA reference integrity manifest' } as const;

const isDevice = (value: unknown): boolean =>
  isObject(value) && 'evidence' in value && 'certificate' in value;

/** @returns undefined for any other content */
export function nvidiaDocumentOf(content: Content): NvidiaDocument | undefined {
  if (content.kind === 'bytes') {
    const start = Buffer.from(content.bytes.subarray(0, 1024)).toString();
    const isRim = /^\s*</.test(start) && start.includes('SoftwareIdentity');
    return isRim ? { ...RIM, encoding: 'XML', bytes: content.bytes } : undefined;
  }
  if (content.kind !== 'json') return undefined;
  if (Array.isArray(content.value) && content.value.some(isDevice)) {
    // NVIDIA's SDK saves only the list of devices. Their other members are not signed.
    const text = `{"nvidia":{"device_evidence_list":${content.text}}}`;
    return { ...EVIDENCE, encoding: 'JSON', bytes: utf8(text) };
  }
  if (!isObject(content.value)) return undefined;
  const known = 'nvidia' in content.value ? EVIDENCE : 'rim' in content.value && RIM;
  return known === false ? undefined : { ...known, encoding: 'JSON', bytes: utf8(content.text) };
}
