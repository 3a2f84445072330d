/** Parses the keys of endorsements, and lists a cache by them. Pods do neither. */
import { SNP_PRODUCTS } from '@witan/attestation';
import type { HeldItem } from './cache/memory.ts';
import type { EndorsementCache } from './endorsement-cache.ts';
import { KEY_LENGTH_MAX } from './limits.ts';
import { keyOf, type AmdVcekRequest, type EndorsementRequest } from './request.ts';

/** An entry of the cache directory that verified. */
export interface ListedItem extends HeldItem {
  /** Size of the content on disk. */
  readonly bytes: number;
}

/** Everything on disk that verifies, ordered by key. */
export async function listItems(cache: EndorsementCache): Promise<readonly ListedItem[]> {
  const listed: ListedItem[] = [];
  for (const { key, bytes } of await cache.diskEntries()) {
    const request = parseKey(key);
    const held = request === undefined ? undefined : await cache.load(request);
    if (held !== undefined) listed.push({ ...held, bytes });
  }
  return listed.toSorted((left, right) => (left.item.key < right.item.key ? -1 : 1));
}

/**
 * The inverse of `keyOf`.
 *
 * @returns undefined for anything that `keyOf` never writes
 */
export function parseKey(key: string): EndorsementRequest | undefined {
  if (key.length > KEY_LENGTH_MAX) return undefined;
  const request = read(key.split('/'));
  return request !== undefined && keyOf(request) === key ? request : undefined;
}

function read([kind, ...rest]: readonly string[]): EndorsementRequest | undefined {
  const [first = '', second = '', third = ''] = rest;
  switch (kind) {
    case 'amd-vcek':
      return readVcek(first, second, third);
    case 'amd-chain':
    case 'amd-crl': {
      const product = SNP_PRODUCTS.find((name) => name === first);
      const signer = (['VCEK', 'VLEK'] as const).find((name) => name === second);
      return product === undefined || signer === undefined ? undefined : { kind, product, signer };
    }
    case 'intel-tcb-info':
      return /^[0-9a-f]{12}$/.test(first) ? { kind, fmspc: first } : undefined;
    case 'intel-pck-crl': {
      const authority = (['platform', 'processor'] as const).find((name) => name === first);
      return authority === undefined ? undefined : { kind, authority };
    }
    case 'nvidia-ocsp': {
      const id = rest.join('/');
      return /^(?:[0-9a-f]{96}\/){2}(?:[0-9a-f]{2}){1,32}$/.test(id) ? { kind, id } : undefined;
    }
    case 'intel-qe-identity':
    case 'intel-root-crl':
      return { kind };
    default:
      return undefined;
  }
}

function readVcek(name: string, chipId: string, parts: string): AmdVcekRequest | undefined {
  const product = SNP_PRODUCTS.find((known) => known === name);
  const turin = product === 'Turin';
  const numbers = parts.split('.').map(Number);
  const [bootloader = -1, tee = -1, snp = -1, microcode = -1] = turin ? numbers.slice(1) : numbers;
  const isForm = turin ? /^[0-9a-f]{16}$/.test(chipId) : /^[0-9a-f]{128}$/.test(chipId);
  const areLevels = numbers.every((part) => Number.isInteger(part) && part >= 0 && part <= 255);
  if (product === undefined || !isForm || !areLevels || numbers.length !== (turin ? 5 : 4)) {
    return undefined;
  }
  const tcb = { bootloader, tee, snp, microcode };
  return {
    kind: 'amd-vcek',
    product,
    chipId,
    tcb: turin ? { fmc: numbers[0] ?? 0, ...tcb } : tcb,
  };
}
