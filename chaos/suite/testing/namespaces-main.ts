/** Plays a cluster in network namespaces, which need a process of their own, and tells of it. */
import { enterNamespaces } from '../src/fixture/processes/enter.ts';
import { startProcessFixture } from '../src/fixture/processes/fixture.ts';
import { untilStatuses } from './until.ts';

const missing = enterNamespaces();
if (missing === undefined) {
  const fixture = await startProcessFixture({ directory: process.argv[2] ?? '' });
  try {
    const all = await untilStatuses(fixture, (found) =>
      found.some(({ role }) => role === 'leader'),
    );
    const leader = all.find(({ role }) => role === 'leader')?.slot ?? '';
    const others = fixture.slots.filter((slot) => slot !== leader);
    // The leader still hears the others, and they no longer hear it.
    await fixture.setLinks(others.map((to) => ({ from: leader, to, loss: 1 })));
    const apart = await untilStatuses(fixture, (found) =>
      found.some(({ role, slot }) => role === 'leader' && slot !== leader),
    );
    await fixture.setLinks([]);
    await untilStatuses(fixture, (found) => found.every((status) => status.leader !== ''));
    const { network } = fixture;
    console.log(JSON.stringify({ network, answeredWhileCut: apart.length, leader, others }));
  } finally {
    await fixture.close();
  }
} else {
  console.log(JSON.stringify({ missing }));
}
