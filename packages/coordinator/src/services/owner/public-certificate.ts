/** The public parts of an imported key and chain, with which clients check a renewal. */
import { createPrivateKey, hash, X509Certificate } from 'node:crypto';
import { PUBLIC_PAIR_BYTES_MAX, spkiOf } from '@witan/keys';
import { certificateSecrets } from '@witan/manifest';
import type { StateView } from '@witan/state-machine';

const NONE = new Uint8Array(0);
/** Anybody can ask, so each value is parsed only once. */
const parsed = new WeakMap<Uint8Array, Uint8Array>();

/** The names in a certificate stay secret until a workload presents it. */
export function publicPartsOf(
  { manifest, secrets }: StateView,
  name: string,
): { readonly keyFingerprint: Uint8Array; readonly leaf: Uint8Array } {
  const [key, chain] = certificateSecrets(name).map((one) => secrets.get(one).value);
  const workloads = [...(manifest?.mesh?.workloads.values() ?? [])];
  const isPresented = workloads.some((one) => one.certificates?.includes(name));
  return { keyFingerprint: partOf('key', key), leaf: isPresented ? partOf('chain', chain) : NONE };
}

function partOf(kind: 'key' | 'chain', value: Uint8Array | undefined): Uint8Array {
  if (value === undefined || value.length > PUBLIC_PAIR_BYTES_MAX[kind]) return NONE;
  const part = parsed.get(value) ?? parse(kind, Buffer.from(value).toString());
  parsed.set(value, part);
  return part;
}

function parse(kind: 'key' | 'chain', pem: string): Uint8Array {
  try {
    if (kind === 'chain') return new X509Certificate(pem).raw;
    return hash('sha256', spkiOf(createPrivateKey(pem)), 'buffer');
  } catch {
    return NONE;
  }
}
