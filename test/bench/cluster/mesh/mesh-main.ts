/** `npm run bench -- mesh`: the cost of certificates beside Vault, overload, and many sidecars. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { REPOSITORY_ROOT } from '@witan/tee-sim';
import { figure, tellFigures, type Figure } from '../measure.ts';
import { costFigures, type MeshPlan } from './mesh-cost.ts';
import { herdFigures } from './mesh-herd.ts';
import { overloadFigures } from './mesh-overload.ts';
import { absentFigures, growthFigures, outageFigures, sidecarFigures } from './mesh-sidecars.ts';
import { updateFigures } from './mesh-update.ts';
import { releaseFigures, ROWS } from './release.ts';
import { vaultVersion } from './vault-pki.ts';

const USAGE = `Usage: npm run bench -- mesh [--only PART,...] [OPTION]... [--json]
       npm run bench -- mesh --herd N [--seconds N] [--warm-up N] [--json]
       npm run bench -- mesh --compare all|ROW,... [OPTION]... [--json]

Measures three Coordinators from the built package. Exits with code 1 if a target is missed.

Parts:
  cost      CPU time per certificate, beside three Vault servers; needs vault and openssl
  overload  pods that arrive at three times the cluster's capacity
  sidecars  connected sidecars: memory, a rotation, and a failover
  outage    connected sidecars, after two replicas were paused for 25 seconds
  absent    memory growth of two replicas that keep dialing the third; needs a long warm-up
  update    one application's update, beside a cluster of a tenth of the size
  state     memory per certificate, and the size of a snapshot

Rows of --compare, which also builds and measures version 0.3.0 from the git history:
  idle      bytes of an idle pod's check, after --upgrades upgrades
  upgrade   CPU time of one upgrade among --apps applications and --pods meshed pods
  failover  time until these pods have reconnected
  rotation  elections while --sidecars meshed pods renew
  capacity  how many of these are told of changes at once, with one replica lost

Options:
  --runs N         runs of cost, overload and update (default 3)
  --seconds N      duration of a measurement (default 8)
  --warm-up N      seconds before the first measurement (default 20)
  --concurrency N  concurrent clients (default 16)
  --cpu-share N    cores per replica in overload; lower it on a busy machine (default 0.15)
  --sidecars N     connected sidecars, an even number (default 5000)
  --apps N         applications in update, with an even number of sidecars each (default 100)
  --resident N     renewals over which a replica's growth is measured; 0 for none (default 5000)
  --identities N   certificates in the state, at least 20000 (default 100000)
  --pods N         pods in upgrade and failover, an even number (default 2000)
  --upgrades N     upgrades in idle (default 100)
  --memory N       MiB for which a replica sizes itself in --compare (default 1024)
  --skip-release   measure only this checkout in --compare
  --herd N         instead of the parts, start N pods at the same moment

Examples: npm run -s bench -- mesh --only cost --runs 5 --json
          npm run -s bench -- mesh --herd 1000
`;

const PARTS = ['cost', 'overload', 'sidecars', 'outage', 'absent', 'update', 'state'];

const OPTIONS = {
  only: { type: 'string', default: PARTS.join() },
  runs: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '8' },
  'warm-up': { type: 'string', default: '20' },
  concurrency: { type: 'string', default: '16' },
  'cpu-share': { type: 'string', default: '0.15' },
  sidecars: { type: 'string', default: '5000' },
  apps: { type: 'string', default: '100' },
  identities: { type: 'string', default: '100000' },
  resident: { type: 'string', default: '5000' },
  compare: { type: 'string' },
  pods: { type: 'string', default: '2000' },
  upgrades: { type: 'string', default: '100' },
  memory: { type: 'string', default: '1024' },
  'skip-release': { type: 'boolean' },
  herd: { type: 'string' },
  json: { type: 'boolean' },
  help: { type: 'boolean' },
} as const;

/** A process of its own, so that its memory is that of the state alone. */
async function stateFigures(identities: number): Promise<readonly Figure[]> {
  const program = join(REPOSITORY_ROOT, 'test/bench/packages/state-size-main.ts');
  const { stdout } = await promisify(execFile)(process.execPath, [program, String(identities)]);
  const all = JSON.parse(stdout) as readonly {
    readonly name: string;
    readonly unit: string;
    readonly runs: readonly number[];
    readonly most?: number;
  }[];
  return all.map(({ name, unit, runs, most }) => figure(name, unit, 'lower', runs, most));
}

function usage(problem: string): never {
  process.stderr.write(`${problem}\n${USAGE}`);
  process.exit(2);
}

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const number = (name: keyof typeof values, least: number, step?: number): number => {
    const value = Number(values[name]);
    if (value >= least && (step === undefined || value % step === 0)) return value;
    return usage(`--${name} must be at least ${least}${step ? `, in steps of ${step}` : ''}`);
  };
  const plan: MeshPlan = {
    runs: number('runs', 1, 1),
    durationMs: number('seconds', 0.1) * 1000,
    warmUpMs: number('warm-up', 0) * 1000,
    concurrency: number('concurrency', 1, 1),
    progress: (text) => process.stderr.write(text),
  };
  if (values.herd !== undefined) {
    return tellFigures(await herdFigures({ ...plan, herd: number('herd', 1, 1) }), values.json);
  }
  const [sidecars, resident] = [number('sidecars', 2, 2), number('resident', 0)];
  if (values.compare !== undefined) {
    const rows = values.compare === 'all' ? ROWS : values.compare.split(',');
    if (!rows.every((row) => ROWS.includes(row))) usage(`--compare takes all, ${ROWS.join(', ')}`);
    const figures = await releaseFigures({
      rows,
      sidecars,
      applications: number('apps', 2, 1),
      pods: number('pods', 20, 2),
      upgrades: number('upgrades', 1, 1),
      memoryMib: number('memory', 1, 1),
      skipsRelease: values['skip-release'] === true,
      progress: plan.progress,
    });
    return tellFigures(figures, values.json);
  }
  const cpuShare = number('cpu-share', 0.01);
  const identities = number('identities', 20_000);
  const parts = values.only.split(',');
  if (!parts.every((part) => PARTS.includes(part))) usage(`--only takes ${PARTS.join(', ')}`);
  const applications = number('apps', 20, 10);
  const size = { applications, podsEach: sidecars / applications };
  if (parts.includes('update')) number('sidecars', 2 * applications, 2 * applications);
  const figures: Figure[] = [];
  if (parts.includes('cost')) {
    plan.progress(
      `${vaultVersion() ?? usage('vault is not in PATH; install it, or use --only')}\n`,
    );
    figures.push(...(await costFigures(plan)));
  }
  if (parts.includes('overload')) figures.push(...(await overloadFigures(cpuShare, plan)));
  if (parts.includes('sidecars')) figures.push(...(await sidecarFigures(sidecars, plan)));
  if (parts.includes('outage')) figures.push(...(await outageFigures(sidecars)));
  if (parts.includes('absent')) figures.push(await absentFigures(plan));
  if (parts.includes('update')) figures.push(...(await updateFigures(size, plan)));
  if (parts.includes('state')) {
    if (resident > 0) figures.push(await growthFigures(resident));
    figures.push(...(await stateFigures(identities)));
  }
  return tellFigures(figures, values.json);
}

process.exitCode = await main();
