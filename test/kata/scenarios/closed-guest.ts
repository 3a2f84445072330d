/** A stock guest with Witan's kernel parameters serves no request without checked initdata. */
import assert from 'node:assert/strict';
import { AGENT, isRefusal } from '../agent.ts';
import { closedGuest, startGuest, type GuestOptions } from '../guest.ts';
import { step, type Rig } from '../rig.ts';
import type { Connection } from '../ttrpc.ts';

/** These two look for the container before they ask the policy. */
const READS: ReadonlySet<string> = new Set(['ReadStdout', 'ReadStderr']);
const ATTESTATION_AGENT = '/usr/local/bin/attestation-agent';

const initdataWith = (name: string, text: string): Uint8Array =>
  Buffer.from(`version = "0.1.0"\nalgorithm = "sha256"\n[data]\n"${name}" = '''\n${text}\n'''\n`);
const OWNERS = initdataWith('policy.rego', 'package agent_policy\nGuestDetailsRequest := true');
const HOSTS = initdataWith('policy.rego', 'package agent_policy\nGuestDetailsRequest := true\n#');
const FOREIGN = { initdata: HOSTS, measured: OWNERS };

type Outcome = 'serves' | 'refuses' | 'ends';

/** What the host does, and the outcomes with and without the parameters. */
const CASES: readonly (readonly [string, Omit<GuestOptions, 'name'>, Outcome, Outcome])[] = [
  ["the owner's initdata", { initdata: OWNERS }, 'serves', 'serves'],
  ['no initdata', { measured: OWNERS }, 'refuses', 'serves'],
  ['initdata without a policy', { initdata: initdataWith('aa.toml', '') }, 'refuses', 'serves'],
  ['foreign initdata', FOREIGN, 'ends', 'ends'],
  ['foreign initdata, no TEE driver', { ...FOREIGN, directories: [] }, 'ends', 'serves'],
  [
    'foreign initdata, no extension with the attestation agent',
    { ...FOREIGN, parameters: closedGuest(true), removed: [ATTESTATION_AGENT] },
    'ends',
    'serves',
  ],
];

/** Whether an agent that listens serves a request, or refuses all. */
export async function outcomeWith(rig: Rig, agent: Connection): Promise<Outcome> {
  const payload = new Uint8Array();
  const details = await agent.call({ service: AGENT, method: 'GetGuestDetails', payload });
  if (!isRefusal(details)) return 'serves';
  const methods = rig.protocols.getService(AGENT)?.methods ?? [];
  assert.ok(methods.length > 30, "the agent's methods are known");
  for (const { name: method } of methods) {
    const reply = await agent.call({ service: AGENT, method, payload });
    const isRefused = READS.has(method) ? reply.code !== 0 : isRefusal(reply);
    assert.ok(isRefused, `${method} is not refused: ${reply.message}`);
  }
  return 'refuses';
}

async function outcomeOf(rig: Rig, options: GuestOptions): Promise<Outcome> {
  const { agent, stop } = await startGuest(rig, options);
  try {
    return agent === undefined ? 'ends' : await outcomeWith(rig, agent);
  } finally {
    await stop();
  }
}

export async function closedGuestScenario(rig: Rig): Promise<void> {
  await Promise.all(
    CASES.map(([what, options, closed, open], index) =>
      step(`${what}: the guest ${closed}; without the parameters it ${open}`, async () => {
        const guest = { ...options, name: `closed-${index}`, shouldEnd: closed === 'ends' };
        const name = `open-${index}`;
        const control = { ...options, name, parameters: [], shouldEnd: open === 'ends' };
        assert.equal(await outcomeOf(rig, guest), closed, what);
        assert.equal(await outcomeOf(rig, control), open, `${what}, without the parameters`);
      }),
    ),
  );
}
