/** Runs a folder of NVIDIA test vectors, as its `index.json` describes them. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  AttestationError,
  checkNvidiaRevocation,
  mismatchedIndexes,
  parseCertificate,
  parseGpuEvidence,
  parseOcspResponse,
  parsePemCertificates,
  type Check,
} from '@witan/attestation';
import { objectOf, objectsOf, type Json } from '@witan/attestation/testing';
import { describeError, fromHex, unixMillis, type UnixMillis } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { judgeNvidia } from '../../src/commands/evidence/gpu/judge.ts';
import { parseRim } from '../../src/commands/evidence/gpu/rim.ts';

/** A vector passes if it has no problems. */
export interface Outcome {
  readonly name: string;
  readonly problems: readonly string[];
}

type Read = (name: unknown) => Uint8Array;

/** The codes for the index's names of checks. */
const CHECKS: Readonly<Record<string, RegExp>> = {
  chain: /^GPU_(CHAIN|ROOT_UNTRUSTED|CERTIFICATE_VALIDITY)$/,
  root: /^GPU_ROOT_UNTRUSTED$/,
  validity: /^GPU_CERTIFICATE_VALIDITY$/,
  signature: /^GPU_(REPORT|RIM)_SIGNATURE$/,
  digest: /^GPU_RIM_DIGEST$/,
  nonce: /^GPU_NONCE$/,
  fwid: /^GPU_FWID$/,
  distinct: /^GPU_DUPLICATE$/,
  topology: /^GPU_TOPOLOGY$/,
};
/** The same for OCSP verdicts other than `good`. */
const STATUSES: Readonly<Record<string, RegExp>> = {
  stale: /^GPU_OCSP_STALE$/,
  revoked: /^GPU_REVOKED$/,
  unknown: /^GPU_REVOKED$/,
  'other certificate': /^GPU_OCSP_MISSING$/,
  signature: /^GPU_OCSP_SIGNATURE$/,
};

/** Only NVIDIA's pinned roots are trusted, not those in the folder. */
export function runNvidiaVectors(directory: string): readonly Outcome[] {
  const read: Read = (name) => new Uint8Array(readFileSync(join(directory, String(name))));
  const index = objectOf(JSON.parse(readFileSync(join(directory, 'index.json'), 'utf8')));
  const kinds = { evidence: evidenceProblems, rims: rimProblems, ocsp: ocspProblems };
  return Object.entries(kinds).flatMap(([kind, problemsOf]) =>
    objectsOf(index[kind]).map((vector) => {
      const name = [kind, vector['name'] ?? vector['file'], vector['at']].filter(Boolean).join(' ');
      try {
        return { name, problems: problemsOf(vector, read) };
      } catch (error) {
        return { name, problems: [describeError(error)] };
      }
    }),
  );
}

function evidenceProblems(vector: Json, read: Read): readonly string[] {
  const bytes = read(vector['file']);
  const nonce = typeof vector['nonce'] === 'string' ? fromHex(vector['nonce']) : undefined;
  const { genuine, claims } = judgeNvidia({ kind: 'evidence', bytes }, { now: at(vector), nonce });
  const problems = verdictProblems(vector, genuine);
  // Malformed evidence has no claims.
  if (claims.length === 0 && vector['expected'] === 'reject') return problems;
  const { devices } = parseGpuEvidence(bytes);
  const listed = objectsOf(vector['devices']);
  return [
    ...problems,
    ...('devices' in vector ? differences('devices', listed.length, claims.length) : []),
    ...listed.flatMap((device, number) =>
      claimProblems(device, Object.keys(device), claims[number]),
    ),
    ...objectsOf(vector['measurements']).flatMap(({ rim, mismatchedIndexes: expected, device }) => {
      const report = devices[Number(device ?? 0)]?.report;
      const found = report && mismatchedIndexes(report, parseRim(read(rim)).firmware);
      return differences(`mismatches with ${String(rim)}`, expected, found);
    }),
  ];
}

function rimProblems(vector: Json, read: Read): readonly string[] {
  const document = { kind: 'rim', bytes: read(vector['file']) } as const;
  const { genuine, claims } = judgeNvidia(document, { now: at(vector) });
  const names = ['model', 'version', 'activeIndexes', 'signerValidUntil'];
  const ofClaims = claims.flatMap((found) => claimProblems(vector, names, found));
  return [...verdictProblems(vector, genuine), ...ofClaims];
}

function ocspProblems(vector: Json, read: Read): readonly string[] {
  const pem = Buffer.from(read(vector['chain'])).toString();
  const chain = parsePemCertificates(pem).slice(Number(vector['certificateIndex']));
  if (chain.length < 2) return ['the chain lacks the certificate or its issuer'];
  let codes: readonly string[];
  try {
    const responses = [parseOcspResponse(read(vector['file']))];
    const options = { now: at(vector), crypto: nodeCrypto };
    codes = failedCodes(checkNvidiaRevocation([chain.map(parseCertificate)], responses, options));
  } catch (error) {
    if (!(error instanceof AttestationError)) throw error;
    codes = [error.code];
  }
  const expected = String(vector['expected']);
  const isMet = expected === 'good' ? codes.length === 0 : has(codes, STATUSES[expected]);
  return isMet ? [] : [`expected ${expected}, found ${codes.join(', ') || 'good'}`];
}

/** Every check that the index names must fail. One fault can fail further checks. */
function verdictProblems(vector: Json, checks: readonly Check[]): readonly string[] {
  const codes = failedCodes(checks);
  const found = `found ${codes.join(', ') || 'no failure'}`;
  const { expected, failedChecks } = vector;
  const verdicts = codes.length === 0 ? ['genuine', 'accept'] : ['reject'];
  if (!verdicts.includes(String(expected))) return [`expected ${String(expected)}, ${found}`];
  const names: readonly unknown[] = Array.isArray(failedChecks) ? failedChecks : [];
  return names
    .map(String)
    .filter((name) => !has(codes, CHECKS[name]))
    .map((name) => `expected the check ${name} to fail, ${found}`);
}

/** For a reason without a known code, any failure counts. */
function has(codes: readonly string[], pattern: RegExp | undefined): boolean {
  return codes.some((code) => pattern?.test(code) ?? true);
}

function failedCodes(checks: readonly Check[]): readonly string[] {
  return [...new Set(checks.filter(({ passed }) => !passed).map(({ code }) => code))];
}

function claimProblems(expected: Json, names: readonly string[], found: Json = {}): string[] {
  return names
    .filter((name) => name in expected)
    .flatMap((name) => differences(name, expected[name], found[name]));
}

function differences(name: string, expected: unknown, found: unknown): readonly string[] {
  const [left, right] = [expected, found].map((value) => JSON.stringify(value ?? null));
  return left === right ? [] : [`${name}: expected ${left}, found ${right}`];
}

function at({ at: time }: Json): UnixMillis {
  return unixMillis(typeof time === 'string' ? Date.parse(time) : Date.now());
}
