/** The majority is away, and everything is lost: what may go on, and what owners bring back. */
import { join } from 'node:path';
import { clockMs, type Operation } from '../operation.ts';
import type { ScenarioContext, Fault, Scenario } from '../scenario.ts';
import { between, copies, disturbed, killed, paused } from './faults.ts';

/** Calls that were under way when the majority went may still succeed so much later. */
const UNDER_WAY_MS = 1_500;
/** `witan recover` waits so long for the cluster to open. */
const OPEN_S = '60';

export const majorityGone: Scenario = {
  name: 'majority-gone',
  purpose: 'Quorum is lost: two replicas are paused or killed, or all are partitioned.',
  needs: ['processes', 'pause', 'cut'],
  isShort: false,
  play: async (context) => {
    const { fixture } = context;
    const [a = '', b = '', c = ''] = context.others();
    await nothingGoesOn(context, paused(fixture, a, b));
    const apart = [...between([a], [b, c]), ...between([b], [c])];
    await nothingGoesOn(
      context,
      disturbed(fixture, 'total partition', apart, 'nobody hears anybody'),
    );
    await nothingGoesOn(context, killed(fixture, b, c));
  },
};

async function nothingGoesOn(context: ScenarioContext, fault: Fault): Promise<void> {
  let fromMs = 0;
  let untilMs = 0;
  await context.during(fault, 0, async () => {
    fromMs = clockMs() + UNDER_WAY_MS;
    await context.calm(UNDER_WAY_MS + context.random.between(3_000, 5_000));
    untilMs = clockMs();
  });
  const within = (call: Operation): boolean => call.startedMs > fromMs && call.endedMs < untilMs;
  const calls = (await context.work.operations()).filter(within);
  const heard = calls.filter(({ outcome }) => outcome.kind === 'ok');
  const claim = `Without a majority nothing is confirmed (${fault.name}).`;
  context.claim(claim, heard.length === 0, `${heard.length} of ${calls.length} calls succeeded`);
  await context.work.more(100);
}

export const totalLoss: Scenario = {
  name: 'total-loss',
  purpose:
    'All replicas are killed at once; the owner can unseal the newest disks, but not older ' +
    'ones.',
  needs: ['processes', 'host-disk'],
  isShort: false,
  play: async (context) => {
    const { fixture } = context;
    const share = await fetchShare(context);
    const old = await copies(fixture);
    await context.work.more(100);
    // What the owner has seen is the floor below which nothing opens (I6).
    const seen = await fixture.witan(['history']);
    if (seen.code !== 0) throw new Error(`the owner cannot read the history: ${seen.stderr}`);
    let newest: ReadonlyMap<string, string> = new Map();
    const fault: Fault = {
      name: 'total loss',
      slots: fixture.slots,
      inject: async () => {
        await Promise.all(fixture.slots.map((slot) => fixture.kill(slot)));
        newest = await copies(fixture);
        await startOn(context, old);
        await demandShut(context, share);
      },
      heal: async () => {
        await Promise.all(fixture.slots.map((slot) => fixture.kill(slot)));
        await startOn(context, newest);
        await demandOpen(context, share);
      },
    };
    await context.during(fault, 0);
  },
};

async function startOn(
  { fixture }: ScenarioContext,
  disks: ReadonlyMap<string, string>,
): Promise<void> {
  const startSlot = async (slot: string): Promise<void> => {
    await fixture.putDisk(slot, disks.get(slot) ?? '');
    await fixture.start(slot);
  };
  // Together: on Kubernetes each of them takes up to a minute.
  await Promise.all(fixture.slots.map(startSlot));
}

async function demandShut(context: ScenarioContext, share: string): Promise<void> {
  await recover(context, share, '5');
  const all = await context.fixture.statuses();
  const reasons = all.flatMap(({ recovery }) => recovery?.obstacle?.code ?? []);
  const isShut = all.every(({ phase }) => phase !== 'serving') && reasons.includes('BELOW_FLOOR');
  const found = all.map(({ slot, phase }) => `${slot} ${phase}`).join(', ');
  const claim = "Disks older than the owner's floor stay sealed.";
  context.claim(claim, isShut, `${found}; ${reasons.join(', ')}`);
}

export const powerLoss: Scenario = {
  name: 'power-loss',
  purpose:
    'All replicas lose power and their unsynced writes at once; the owner recovers the ' +
    'cluster.',
  needs: ['processes', 'power'],
  isShort: false,
  play: async (context) => {
    const share = await fetchShare(context);
    await losePower(context, () => demandOpen(context, share));
  },
};

export const autoUnseal: Scenario = {
  name: 'auto-unseal',
  purpose: 'As power-loss, but the processors’ keys unseal the cluster without its owner.',
  needs: [...powerLoss.needs, 'auto-unseal'],
  isShort: false,
  play: (context) => losePower(context),
};

async function losePower(context: ScenarioContext, unseal?: () => Promise<void>): Promise<void> {
  const { fixture } = context;
  await context.work.more(100);
  const fault: Fault = {
    name: 'power loss',
    slots: fixture.slots,
    inject: () => fixture.losePower(fixture.slots),
    heal: async () => {
      for (const slot of fixture.slots) await fixture.start(slot);
      await unseal?.();
    },
  };
  await context.during(fault, context.random.between(0, 500));
}

/** @returns the directory of the owner's encrypted share */
async function fetchShare({ fixture }: ScenarioContext): Promise<string> {
  const directory = join(fixture.ownerKeyFile, '..', 'shares');
  const { code, stderr } = await fixture.witan(['share', 'get', '--all', '--out', directory]);
  if (code !== 0) throw new Error(`the owner has no share: ${stderr}`);
  return join(directory, 'alice.share.jwe');
}

/** The owner's share, handed to a replica that chance names. */
async function recover(
  context: ScenarioContext,
  share: string,
  waitS: string,
): ReturnType<ScenarioContext['fixture']['witan']> {
  const argv = [
    'recover',
    '--share',
    share,
    '--key',
    context.fixture.ownerKeyFile,
    '--wait',
    waitS,
  ];
  return await context.fixture.witan(argv, context.others().slice(0, 1));
}

async function demandOpen(context: ScenarioContext, share: string): Promise<void> {
  const { code, stdout, stderr } = await recover(context, share, OPEN_S);
  context.claim(
    'The owner’s share unseals the newest disks.',
    code === 0,
    `${code}: ${stdout}${stderr}`,
  );
}
