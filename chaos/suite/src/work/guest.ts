/**
 * A measured program that has certificates issued and renewed at every replica in turn, and prints
 * each call as a line of JSON. It runs in a simulated guest, is attested like every workload, and
 * trusts nothing that it is told. Ends at SIGTERM, once the calls under way are answered.
 */
import { createHash, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseReferenceValues } from '@witan/attestation';
import type { Client, Credentials } from '@witan/client';
import { proveWith, simulatedProgramProvider } from '@witan/tee-sim';
import type { Answers } from '../operation.ts';
import { Caller } from './caller.ts';
import type { GuestSettings } from './program.ts';

const settings = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as GuestSettings;
const coordinators = settings.coordinators.map((value, index) =>
  parseReferenceValues(value, `coordinators[${index}]`),
);
const provider = simulatedProgramProvider('work');
const { workload, places, pauseMs } = settings;
const ended = new AbortController();
process.on('SIGTERM', () => {
  ended.abort();
});

function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

function answerOf(credentials: Credentials): Answers['issue'] {
  const { certificate, rootCertificate, secretVersions, generation } = credentials;
  const secrets = [...secretVersions].flatMap(([name, versions]) =>
    versions.map(
      ({ version, secret }) => [`${name}.v${version}`, sha256(secret.expose())] as const,
    ),
  );
  // A missing value counts as another value.
  const imported = [...credentials.importedSecrets].map(
    ([name, current]) => [name, current ? sha256(current.secret.expose()) : 'none'] as const,
  );
  return {
    serial: new X509Certificate(certificate).serialNumber.toLowerCase().padStart(32, '0'),
    root: sha256(rootCertificate),
    secrets: Object.fromEntries([...secrets, ...imported]),
    generation,
    notAfterMs: credentials.notAfter,
  };
}

function callerOf(number: number, slot: string, endpoints: readonly string[]): Caller {
  return new Caller({
    client: `${workload}-${process.pid}-${number}`,
    slot,
    connection: {
      endpoints,
      coordinators,
      prover: {
        evidenceTypes: ['snp', 'tdx'],
        prove: proveWith(provider),
      },
    },
    record: (operation) => process.stdout.write(`${JSON.stringify(operation)}\n`),
  });
}

/** The first client goes to any replica, as workloads do; the others insist on one at a time. */
function callersOf(number: number): readonly Caller[] {
  if (number > 0) return places.map(({ slot, address }) => callerOf(number, slot, [address]));
  const all = places.map(({ address }) => address);
  return [callerOf(number, '', all)];
}

/** Each key is certified, and then once more: at the next replica, where the client chooses. */
async function loop(number: number): Promise<void> {
  const callers = callersOf(number);
  for (let turn = number; !ended.signal.aborted; turn += 1) {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    const ask = async (client: Client): Promise<Answers['issue']> =>
      answerOf(await client.issueCredentials({ privateKey, workload }));
    const [first, next] = [callers[turn % callers.length], callers[(turn + 1) % callers.length]];
    const issued = await first?.call('issue', { workload }, ask);
    await sleep(pauseMs, undefined, { signal: ended.signal }).catch(() => undefined);
    if (issued === undefined || ended.signal.aborted) continue;
    await next?.call('renew', { workload }, ask);
    await sleep(pauseMs, undefined, { signal: ended.signal }).catch(() => undefined);
  }
  for (const caller of callers) caller.close();
}

await Promise.all(Array.from({ length: settings.clients }, (_, number) => loop(number)));
process.exit(0);
