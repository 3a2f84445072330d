/** Firmware is updated node by node under load, and then the owner raises the minimum (I14). */
import assert from 'node:assert/strict';
import { until } from '@witan/suite';
import { demandEpoch, members, settle } from './life.ts';
import type { KubernetesFixture } from '../fixture.ts';

const SECRET = 'witan-simulated-tee';
const REFUSED = 3;
const VOTE_MS = 120_000;

type Tcb = Readonly<Record<string, number>>;

interface Manifest {
  readonly coordinators: readonly { readonly minimumTcb: Tcb }[];
}

/** Restarts a replica on new firmware. Simulated hardware reads its level from the Secret. */
async function updateNode(fixture: KubernetesFixture, slot: string, tcb: Tcb): Promise<void> {
  const patch = JSON.stringify({ stringData: { [`firmware.${slot}`]: JSON.stringify(tcb) } });
  await fixture.cluster.kubectl('patch', 'secret', SECRET, '--patch', patch);
  await fixture.during(`firmware of ${slot} updated`, async () => {
    await fixture.cluster.kubectl('delete', 'pod', slot);
    await settle(fixture, 3);
  });
  await until(`${slot} to run the new firmware`, VOTE_MS, async () => {
    const { stdout } = await fixture.owner.tryWitan([
      'doctor',
      '--endpoint',
      fixture.owner.endpoint,
    ]);
    const line = new RegExp(`ok +firmware +${slot}: [^(]*microcode ${tcb['microcode']} `);
    return line.test(stdout) || undefined;
  });
}

/** No request may fail, and a minimum that most replicas do not meet yet must be refused. */
export async function updateFirmware(fixture: KubernetesFixture): Promise<void> {
  const { owner } = fixture;
  const { epoch } = await members(fixture);
  const active = JSON.parse(await owner.ask(['manifest', '--json'])) as { manifest: string };
  const manifest = JSON.parse(active.manifest) as Manifest;
  const before = manifest.coordinators[0]?.minimumTcb ?? {};
  const minimumTcb = { ...before, microcode: (before['microcode'] ?? 0) + 1 };
  const coordinators = manifest.coordinators.map((entry) => ({ ...entry, minimumTcb }));
  const raised = owner.write('raised.json', JSON.stringify({ ...manifest, coordinators }));
  const set = ['set', '--manifest', raised, '--owner-key', owner.keyFile];

  await updateNode(fixture, 'witan-0', minimumTcb);
  const early = await owner.tryWitan([...set, '--endpoint', owner.endpoint]);
  assert.equal(early.code, REFUSED, early.stderr.slice(-2_000));
  // If the CLI reaches a replica that the manifest excludes, the leader is not asked.
  assert.match(early.stderr, /QUORUM_WOULD_BE_LOST.*witan-1, witan-2|_(NOT_|UN)LISTED/);
  assert.match(early.stderr, /excludes the running replica witan-1.*\n.*replica witan-2/);
  for (const slot of ['witan-1', 'witan-2']) await updateNode(fixture, slot, minimumTcb);

  await fixture.during('minimum firmware raised', async () => {
    await owner.ask(set);
    await settle(fixture, 3);
  });
  const checked = await owner.ask(['doctor']);
  const required = new RegExp(`manifest: at least .*microcode ${minimumTcb.microcode}\\)`, 'g');
  assert.equal(checked.match(required)?.length, 3, checked);
  await demandEpoch(fixture, epoch);
}
