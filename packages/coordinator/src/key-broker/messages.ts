/**
 * Parses the request bodies of the key broker protocol, as the client `kbs_protocol` of the
 * Confidential Containers guest components writes them.
 */
import { TDX_QUOTE_BYTES_MAX, type Evidence } from '@witan/attestation';
import {
  BytesError,
  clip,
  fromBase64,
  fromUtf8,
  inKeyOrder,
  JsonField,
  utf8,
  type JsonFields,
  type JsonProblem,
} from '@witan/core';
import { bytesInList, REPORT_DATA_BYTES, snpEvidenceOfJson } from '@witan/evidence';
import { importGuestKey, nodeCrypto, type GuestJwk } from '@witan/keys';
import { PublicError } from '@witan/transport';
import { measureJson } from '../json-size.ts';
import type { GpuChallenge } from '../gpus/gpu-rules.ts';

const PROTOCOL_VERSION = /^0\.4\.\d{1,4}$/;
const TEES = ['snp', 'tdx'] as const;
/** A coordinate or modulus of at most 4096 bits in base64url. */
const KEY_NUMBER = /^[\w-]{1,683}$/;

/** A request has about 100 objects, lists and members. */
const STRUCTURES_MAX = 1024;
/** SEV-SNP certificates are lists of numbers, about 6,000 in all. */
const VALUES_MAX = 65_536;

/** The hardware that a guest says it runs on. */
export type Tee = (typeof TEES)[number];

/** The contents of an `attest` request. */
export interface Attestation {
  readonly nonce: string;
  readonly key: GuestJwk;
  readonly evidence: Evidence;
  /** The report data that binds the evidence to the nonce and the key. */
  readonly reportData: Uint8Array;
  readonly gpus: GpuChallenge;
}

/** Parses the body of an `auth` request. @throws PublicError KEY_BROKER_REQUEST_INVALID */
export function parseAuth(body: Uint8Array): Tee {
  const request = objectOf(body);
  const version = request.required('version');
  if (!PROTOCOL_VERSION.test(version.string())) throw version.invalid('protocol version 0.4');
  return oneOf(request.required('tee'), TEES);
}

/**
 * Parses the body of an `attest` request. Its `init-data` is ignored: the manifest lists the digest
 * that the hardware reports.
 *
 * @throws PublicError KEY_BROKER_REQUEST_INVALID
 */
export function parseAttest(body: Uint8Array, tee: Tee): Attestation {
  const request = objectOf(body);
  const runtimeData = request.required('runtime-data').object();
  const nonce = runtimeData.required('nonce').string();
  const key = readKey(runtimeData.required('tee-pubkey'));
  const all = request.required('tee-evidence').object();
  const devices = all.required('additional_evidence').string();
  const primary = all.required('primary_evidence');
  const evidence = tee === 'snp' ? readSnp(primary) : readTdx(primary);
  // For objects of strings this is RFC 8785. Attested channels hash a label first, with SHA-512,
  // so evidence for one protocol is never valid in the other (I1).
  const bound = { 'additional-evidence': devices, nonce, 'tee-pubkey': key };
  const reportData = new Uint8Array(REPORT_DATA_BYTES);
  reportData.set(nodeCrypto.hash('sha384', utf8(JSON.stringify(bound, inKeyOrder))));
  const forDevices = utf8(JSON.stringify({ nonce, 'tee-pubkey': key }, inKeyOrder));
  const gpuNonce = nodeCrypto.hash('sha384', forDevices).subarray(0, 32);
  return { nonce, key, evidence, reportData, gpus: { evidence: utf8(devices), nonce: gpuNonce } };
}

function readKey(field: JsonField): GuestJwk {
  const jwk = field.object();
  const number = (name: string): string => {
    const member = jwk.required(name);
    if (KEY_NUMBER.test(member.string())) return member.string();
    throw member.invalid('at most 4096 bits in base64url');
  };
  const alg = jwk.required('alg');
  const key: GuestJwk =
    oneOf(jwk.required('kty'), ['EC', 'RSA']) === 'EC'
      ? {
          kty: 'EC',
          alg: oneOf(alg, ['ECDH-ES+A256KW']),
          crv: oneOf(jwk.required('crv'), ['P-256', 'P-521']),
          x: number('x'),
          y: number('y'),
        }
      : { kty: 'RSA', alg: oneOf(alg, ['RSA-OAEP-256']), n: number('n'), e: number('e') };
  jwk.only(Object.keys(key));
  if (importGuestKey(key) !== undefined) return key;
  const expected = 'a point on the curve, or an odd RSA modulus of 2048 to 4096 bits and e = 65537';
  throw field.invalid(expected, 'another key');
}

function readSnp(field: JsonField): Evidence {
  const evidence = snpEvidenceOfJson(field.object().value, bytesInList);
  if (!('missing' in evidence)) return evidence;
  throw field.invalid('SEV-SNP evidence', `no valid ${evidence.missing}`);
}

function readTdx(field: JsonField): Evidence {
  const text = field.object().required('quote');
  try {
    const quote = fromBase64(text.string());
    if (quote.byteLength <= TDX_QUOTE_BYTES_MAX) return { kind: 'tdx', quote, endorsements: {} };
  } catch (error) {
    if (!(error instanceof BytesError)) throw error;
  }
  throw text.invalid(`at most ${TDX_QUOTE_BYTES_MAX} bytes in base64`);
}

function oneOf<const Value extends string>(field: JsonField, values: readonly Value[]): Value {
  const found = values.find((value) => value === field.value);
  if (found === undefined) throw field.invalid(values.join(' or '));
  return found;
}

function objectOf(body: Uint8Array): JsonFields {
  checkComplexity(body);
  let value: unknown;
  try {
    value = JSON.parse(fromUtf8(body));
  } catch {
    throw invalid({ path: '', expected: 'JSON in UTF-8', found: 'other bytes' });
  }
  return new JsonField(value, '', invalid).object();
}

/**
 * Anyone can send a body, and `JSON.parse` blocks for about an election timeout on a megabyte of
 * small structures (I10). Long strings are cheap.
 */
function checkComplexity(body: Uint8Array): void {
  const { containers, members, commas: values } = measureJson(body);
  const structures = containers + members;
  if (structures <= STRUCTURES_MAX && values < VALUES_MAX) return;
  const expected = `at most ${STRUCTURES_MAX} objects, lists and members, and ${VALUES_MAX} values`;
  throw invalid({ path: '', expected, found: `${structures} and ${values + 1}` });
}

function invalid({ path, expected, found }: Omit<JsonProblem, 'kind'>): PublicError {
  const fields = { path, expected, found: typeof found === 'string' ? clip(found) : typeof found };
  const message = 'the request does not follow the key broker protocol';
  return new PublicError('INVALID_ARGUMENT', 'KEY_BROKER_REQUEST_INVALID', message, fields);
}
