/** Changes that wait for a second owner while everything around them is exchanged. */
import { readFile, writeFile } from 'node:fs/promises';
import type { ScenarioContext, Scenario } from '../scenario.ts';
import { killed } from './faults.ts';

const LIFETIME_S = 24 * 3_600;

export const approvals: Scenario = {
  name: 'approvals',
  purpose: 'Between the approvals of two owners every replica dies and loses its disk.',
  needs: ['processes', 'host-disk'],
  isShort: false,
  play: (context) =>
    context.work.whileOwnersRest(async (manifestFile) => {
      const next = await changed(manifestFile, context.random.between(1, LIFETIME_S));
      const [first = '', ...others] = context.work.ownerKeyFiles;
      const begun = await approve(context, next, first);
      const waits = 'A change waits for its second owner.';
      context.claim(waits, !begun.inEffect && begun.said.startsWith('1 of'), begun.said);
      for (const slot of context.others()) {
        const fault = { ...killed(context.fixture, slot), name: 'disk wiped' };
        await context.during(fault, 0, () => context.fixture.wipeDisk(slot));
      }
      let last = begun;
      for (const owner of others) last = await approve(context, next, owner);
      const claim = 'An approval survives the replacement of every replica and disk (I3).';
      context.claim(claim, last.inEffect, last.said);
    }),
};

interface Approved {
  readonly inEffect: boolean;
  readonly said: string;
}

async function approve(
  { fixture }: ScenarioContext,
  manifest: string,
  key: string,
): Promise<Approved> {
  const argv = ['approve', `--manifest=${manifest}`, `--key=${key}`];
  const { code, stdout, stderr } = await fixture.witan(argv);
  const answer = JSON.parse(stdout || '{}') as { readonly [name: string]: unknown };
  const { inEffect, count, needed } = answer;
  const said = code === 0 ? `${String(count)} of ${String(needed)} approvals` : stderr;
  return { inEffect: inEffect === true, said };
}

/** The manifest in force, with certificates that live for another time. */
async function changed(manifestFile: string, moreS: number): Promise<string> {
  const manifest = JSON.parse(await readFile(manifestFile, 'utf8')) as {
    readonly workloads: Readonly<Record<string, object>>;
  };
  const workloads = Object.fromEntries(
    Object.entries(manifest.workloads).map(([name, workload]) => [
      name,
      { ...workload, certificateLifetimeSeconds: LIFETIME_S + moreS },
    ]),
  );
  const next = `${manifestFile}.next`;
  await writeFile(next, JSON.stringify({ ...manifest, workloads }));
  return next;
}
