/** Judges a folder of Azure evidence with the code of `witan evidence verify`. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { INIT_DATA_PCR, pcrOf, type Claims } from '@witan/attestation';
import { objectOf, stringOf, type Json } from '@witan/attestation/testing';
import { CodedError, describeError, fromHex, utf8 } from '@witan/core';
import { nodeCrypto, systemClock } from '@witan/keys';
import { initDataDigest } from '../../src/commands/evidence/azure/values.ts';
import { verificationOf } from '../../src/evidence/verification.ts';

/** The result of one vector; it passed if there are no problems. */
export interface Outcome {
  readonly name: string;
  readonly problems: readonly string[];
  /** Fields of the index that nothing was compared with. */
  readonly ignored: readonly string[];
}

type Findings = Omit<Outcome, 'name'>;

const INPUTS = ['file', 'from', 'at', 'expected', 'endorsements', 'note', 'code'];

/** Runs every vector of `DIRECTORY/index.json`. */
export async function runAzurePodVectors(directory: string): Promise<readonly Outcome[]> {
  const index = objectOf(JSON.parse(readFileSync(join(directory, 'index.json'), 'utf8')));
  const outcomes: Outcome[] = [];
  const run = async (name: string, judge: () => Findings | Promise<Findings>): Promise<void> => {
    try {
      outcomes.push({ name, ...(await judge()) });
    } catch (error) {
      outcomes.push({ name, problems: [describeError(error)], ignored: [] });
    }
  };
  for (const vector of listOf(index['evidence'])) {
    await run(stringOf(vector['file']) ?? '', () => judgeEvidence(directory, vector));
  }
  for (const vector of listOf(index['podVm'])) {
    await run('PCR 8 of a pod VM', () => judgeInitdata(vector));
  }
  return outcomes;
}

async function judgeEvidence(directory: string, vector: Json): Promise<Findings> {
  const path = join(directory, stringOf(vector['file']) ?? '');
  const expected = stringOf(vector['expected']) ?? '';
  if (!existsSync(path) || expected === '') throw new Error('no file or no expected verdict');
  const { code, claims } = await verdictOf(directory, path, vector);
  const wanted = stringOf(vector['code']) ?? /^[A-Z]+(?:_[A-Z0-9]+)+/.exec(expected)?.[0];
  const isAsExpected = /^(?:genuine|accept)/.test(expected)
    ? code === undefined
    : code !== undefined && code === (wanted ?? code);
  const facts = claims === undefined ? {} : factsOf(claims);
  const stated = Object.keys(vector).filter((name) => !INPUTS.includes(name));
  // A wrong nonce may be the reason for an expected refusal.
  const compared = stated.filter(
    (name) => name in facts && (name !== 'quoteNonce' || code !== 'AZURE_NONCE'),
  );
  return {
    problems: [
      ...(isAsExpected ? [] : [`expected ${wanted ?? expected}, found ${code ?? 'genuine'}`]),
      ...compared.flatMap((name) => difference(name, vector[name], facts[name])),
    ],
    ignored: claims === undefined ? [] : stated.filter((name) => !(name in facts)),
  };
}

async function verdictOf(
  directory: string,
  path: string,
  vector: Json,
): Promise<{ readonly code: string | undefined; readonly claims?: Claims | undefined }> {
  const [at, quoteNonce] = [stringOf(vector['at']), stringOf(vector['quoteNonce'])];
  const options = {
    endorsements: [vector['endorsements'] ?? []]
      .flat()
      .map((one) => join(directory, stringOf(one) ?? '')),
    ...(at === undefined ? {} : { at }),
    ...(quoteNonce === undefined || quoteNonce === '' ? {} : { quoteNonce }),
  };
  try {
    return (await verificationOf(path, options, systemClock)).judgement;
  } catch (error) {
    // Only a refusal of the evidence itself is a verdict; anything else is an error of the index.
    if (error instanceof CodedError && error.fields['path'] === path)
      return { code: String(error.code) };
    throw error;
  }
}

function factsOf(claims: Claims): Json {
  const registers = Object.fromEntries(claims.measurements.map(({ name, value }) => [name, value]));
  return {
    ...claims,
    ...claims.azure,
    ...registers,
    tee: claims.azure === undefined ? claims.tee : `az-${claims.tee}`,
    measurement: claims.measurements[0]?.value,
    quoteNonce: claims.azure?.nonce,
    secureBoot: claims.azure?.vmConfiguration['secure-boot'],
  };
}

function judgeInitdata(vector: Json): Findings {
  const digest = initDataDigest(utf8(stringOf(vector['initdata']) ?? ''));
  const name = `pcr${INIT_DATA_PCR}`;
  return {
    problems: difference(name, vector[name], pcrOf([fromHex(digest)], nodeCrypto)),
    ignored: Object.keys(vector).filter((one) => ![name, 'initdata', 'source'].includes(one)),
  };
}

function difference(name: string, expected: unknown, found: unknown): readonly string[] {
  const [left, right] = [expected, found].map((one) => JSON.stringify(one ?? null).toLowerCase());
  return left === right ? [] : [`${name}: expected ${left}, found ${right}`];
}

function listOf(value: unknown): readonly Json[] {
  return [value ?? []].flat().map(objectOf);
}
