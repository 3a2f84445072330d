/**
 * Peers that are not what they say. All they have is what any host can get: a genuine replica's
 * evidence, from a channel on which they asked it to prove itself.
 */
import { decodeEvidence, encodeEvidence } from '@witan/attestation';
import { createIncarnationIdentity, systemClock } from '@witan/keys';
import {
  connectAttested,
  TransportError,
  type ChannelProver,
  type ChannelVerifier,
  type ProvingRole,
} from '@witan/transport';
import type { ScenarioContext, Scenario } from '../scenario.ts';
import { killed } from './faults.ts';

const CONNECT_MS = 10_000;
const VERDICT_MS = 60_000;
/** Where an SNP report holds what its guest had signed (AMD 56860, table 23). */
const REPORT_DATA_AT = 0x50;

/** What an impostor makes of a genuine replica's evidence, when it is asked for its own. */
type Forge = (recorded: Uint8Array, reportData: Uint8Array) => Uint8Array;

const IMPOSTORS: ReadonlyMap<string, Forge> = new Map<string, Forge>([
  ['Evidence that was recorded on one channel', (recorded) => recorded],
  [
    'Evidence that was changed to fit the channel',
    (recorded, reportData) => {
      const evidence = decodeEvidence(recorded);
      if (evidence.kind !== 'snp') return recorded;
      const report = evidence.report.slice();
      report.set(reportData, REPORT_DATA_AT);
      return encodeEvidence({ ...evidence, report });
    },
  ],
]);

const ROLES: readonly ProvingRole[] = ['replica', 'initializer'];

export const impostors: Scenario = {
  name: 'impostors',
  purpose: 'Impostors replay the evidence of genuine replicas, also to joining replicas.',
  needs: ['processes'],
  isShort: true,
  play: async (context) => {
    await knockEverywhere(context);
    const leader = await context.leader();
    await context.during(killed(context.fixture, leader), 0);
    await knockEverywhere(context);
  },
};

/** Each impostor in each role at each replica. */
async function knockEverywhere(context: ScenarioContext): Promise<void> {
  const replicas = await context.fixture.statuses();
  for (const [impostor, forge] of IMPOSTORS) {
    const heard: string[] = [];
    for (const { endpoint: shown } of replicas) {
      const recorded = await evidenceOf(shown);
      for (const { endpoint, slot } of replicas) {
        for (const role of ROLES) {
          const prove: ChannelProver['prove'] = (reportData) =>
            Promise.resolve(forge(recorded, reportData));
          heard.push(`${await knock(endpoint, role, prove)} by ${slot} as ${role}`);
        }
      }
    }
    const odd = heard.filter((answer) => !answer.startsWith('evidence-refused'));
    const found = odd.length === 0 ? `refused ${heard.length} times` : odd.join(', ');
    const holds = heard.length > 0 && odd.length === 0;
    context.claim(`${impostor} is rejected on another (I1).`, holds, found);
  }
}

/** Has a replica prove itself, as any client may, and keeps what it showed. */
async function evidenceOf(endpoint: string): Promise<Uint8Array> {
  let recorded: Uint8Array = new Uint8Array(0);
  const connection = await connectAttested({
    ...strangerTo(endpoint),
    role: 'client',
    verifier: credulous((evidence) => {
      recorded = evidence;
    }),
  });
  connection.close();
  return recorded;
}

/** @returns `accepted`, or how the replica refused */
async function knock(
  endpoint: string,
  role: ProvingRole,
  prove: ChannelProver['prove'],
): Promise<string> {
  try {
    const connection = await connectAttested({
      ...strangerTo(endpoint),
      role,
      prover: { prove, evidenceTypes: ['snp', 'tdx'] },
      verifier: credulous(() => undefined),
    });
    connection.close();
    return 'accepted';
  } catch (error) {
    if (!(error instanceof TransportError)) throw error;
    return String(error.fields['verdict'] ?? error.code);
  }
}

function strangerTo(address: string) {
  const { tlsKeyPem, tlsCertificatePem, spkiDer } = createIncarnationIdentity();
  const identity = { privateKeyPem: tlsKeyPem, certificatePem: tlsCertificatePem, spkiDer };
  const limits = { timeoutMs: CONNECT_MS, turnTimeoutMs: VERDICT_MS };
  return { address, identity, clock: systemClock, ...limits };
}

/** Believes every replica: an impostor has nothing to lose. */
function credulous(hear: (evidence: Uint8Array) => void): ChannelVerifier<string> {
  return {
    verify: ({ evidence }) => {
      hear(evidence);
      return Promise.resolve({ ok: true, claims: 'anybody', validUntilMs: Infinity });
    },
  };
}
