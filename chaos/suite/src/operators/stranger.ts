/** Requests from a client that has no key and no evidence. The cluster may refuse any of them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { describeClientError, type Turn } from './fixture.ts';
import { Violation } from './violation.ts';

const ELEMENTS = ['{},', '0,'];
/** Just below the size limit of a manifest. */
const MANIFEST_BYTES = 15_000_000;
/** Half of the smallest memory limit of a replica. */
const GROWTH_MIB_MAX = 512;
const FLOOD_MS = 3_000;

/** Sends a backup of random bytes, and manifests of many small elements without an approval. */
export async function strangerSends({ fixture, random }: Turn): Promise<void> {
  const { site } = fixture;
  const slot = random.pick(fixture.accepted) ?? '';
  const before = await site.peakMib(slot);
  await site.withClient([slot], async (client) => {
    const deployment = await client.getDeployment();
    if (deployment.kind !== 'settled') return;
    const { clusterId, transitionHash: previousTransition } = deployment;
    await client.restoreBackup(random.bytes(4_096)).catch(describeClientError);
    for (const element of ELEMENTS) {
      const elements = element.repeat(MANIFEST_BYTES / element.length);
      const bytes = Buffer.from(`{"apiVersion":"witan.dev/v1","coordinators":[${elements}{}]}`);
      const manifest = { ...deployment.manifest, bytes };
      await client
        .setManifest({ clusterId, previousTransition, manifest, approvals: [] })
        .catch(describeClientError);
    }
  });
  const after = await site.peakMib(slot);
  if (after - before <= GROWTH_MIB_MAX) return;
  throw new Violation('I10', `a stranger takes ${slot} from ${before} to ${after} MiB`);
}

/** Asks the leader to step down without pause, for the current term and for others. */
export async function strangerStepsDown({ fixture }: Turn): Promise<void> {
  const { site, accepted, signal } = fixture;
  const termNow = async (): Promise<number> =>
    (await site.withClient(accepted, (client) => client.getMembers())).term;
  for (const ahead of [0, 1_000_000]) {
    const startMs = performance.now();
    const before = await termNow();
    await site.withClient(accepted, async (client) => {
      let term = before;
      for (const endMs = performance.now() + FLOOD_MS; performance.now() < endMs;) {
        const answer = await client.stepDown(term + ahead).catch(describeClientError);
        if (typeof answer === 'string') await sleep(100, undefined, { signal });
        else term = answer.term;
      }
    });
    const elections = (await termNow()) - before;
    const seconds = Math.ceil((performance.now() - startMs) / 1000);
    // A leader stays for a second. A slow machine has fewer elections than that, plus split votes.
    if (elections <= seconds + 4) continue;
    const found = `a stranger forces ${elections} elections in ${seconds} s`;
    fixture.violations.push(new Violation('I14', found));
  }
}
