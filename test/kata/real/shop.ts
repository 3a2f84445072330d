/** The shop with the real components, at TDX's pace, and with the vendor unreachable. */
import assert from 'node:assert/strict';
import { COORDINATORS, until } from '@witan/suite';
import { clusterOf, REAL_CLASS, WAIT_MS } from '../cluster.ts';
import { step, type Rig } from '../rig.ts';
import { checkProtection, deployShopFor, leaderOf, logMatching, order } from '../scenarios/shop.ts';
import { missingComponents } from './components.ts';
import { installReal } from './installation.ts';

const SLOTS = ['witan-0', 'witan-1', 'witan-2'];

export async function realShopScenario(rig: Rig): Promise<string | void> {
  const missing = missingComponents(rig);
  if (missing !== undefined) return missing;
  const { hypervisor } = await clusterOf(rig);
  const earlier = hypervisor.guests.length;
  const { owner, vendor, registry } = await installReal(rig, 'real-shop', SLOTS.length);
  const { cluster } = owner;
  assert.match(vendor.requests.join(), /blSPL/, "the Coordinators needed the chip's certificate");
  await vendor.close();
  await deployShopFor(rig, owner, REAL_CLASS);
  assert.match(registry.requests.join(), /\/v2\/cache\/shop\/orders\/blobs\//);
  owner.write('root.pem', await owner.ask(['root-ca']));
  const first = await step('an order crossed the mesh', () => order(owner));
  await step('unlisted calls and exec were refused', () =>
    checkProtection(owner, hypervisor.guests.slice(earlier)),
  );
  const { epoch } = await leaderOf(owner);
  const replace = async (pod: string): Promise<void> => {
    const former = hypervisor.guestOf(pod);
    await cluster.kubectl('delete', 'pod', pod);
    await until(`a new guest for ${pod}`, WAIT_MS, () =>
      Promise.resolve(hypervisor.guestOf(pod) !== former || undefined),
    );
  };
  for (const slot of SLOTS) {
    await step(`${slot} restarted and rejoined`, async () => {
      await replace(slot);
      await logMatching(owner, slot, 'coordinator', /"phase":"serving"/);
      await cluster.ready(COORDINATORS, SLOTS.length, WAIT_MS);
      assert.equal(await order(owner), first);
    });
  }
  await step('a new pod got the same secrets, and the deployment verified', async () => {
    await replace('orders-0');
    assert.equal(await order(owner), first);
    assert.equal((await leaderOf(owner)).epoch, epoch);
    const report = await owner.ask(['verify', '--manifest=witan-deployment/made/manifest.json']);
    assert.match(report, /3 of 3 endpoints.*^Verified/ms);
  });
}
