/**
 * What `witan verify` costs at a cluster with a long history: time, bytes and memory at first
 * contact and of later runs. The replicas are attested servers over one state in memory, in this
 * process; the command line runs in a process of its own, through relays that count.
 */
import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { run } from '@witan/cli';
import { LongHistory, Fixture, WORKLOAD, makeHardware } from '@witan/client/testing';
import { freePorts } from '@witan/devcluster/servers';
import { ApprovedBuilds } from '@witan/client';
import { StateMachine } from '@witan/state-machine';
import { nodeCrypto, parse } from '@witan/state-machine/testing';
import { Relay } from '../../../packages/devcluster/src/relay.ts';
import { describeFigures, figure, type Figure } from './measure.ts';
import { ageReplicas, agingState, MONTH, workloadsWith } from './history-ages.ts';

const USAGE = `Usage: npm run bench -- history [options]

  --manifests N   length of the history (10000)
  --owners N      owners, more than half of whom approve each manifest (50)
  --runs N        runs of each kind; medians are shown (3)
  --ages          instead, compare a new pod, an update and a restart in year ten with the
                  first month
  --json          figures as JSON

Time, CPU time, transfer and peak memory of \`witan verify\` against three replicas: at first
contact, once more with what was kept, and after ten more manifests.

Example: npm run bench -- history --ages
`;

const REPLICAS = 3;
const ADDED = 10;
/** In one run of `clientRuns`. */
const OPERATIONS = 4;
/** As many as a real cluster keeps. */
const MANIFESTS_KEPT = 64;
const MIB = 2 ** 20;

/** A run of the command line, as its own process saw it. */
interface Run {
  readonly code: number;
  readonly output: string;
  readonly ms: number;
  /** Of all threads. */
  readonly cpuMs: number;
  readonly peakBytes: number;
}

/** The command line in this process, with what it cost. */
async function runAlone(argv: readonly string[]): Promise<void> {
  let output = '';
  const keep = (text: string): void => {
    output += text;
  };
  const startedMs = performance.now();
  const startedCpu = process.cpuUsage();
  const code = await run({ argv, env: process.env, stdout: keep, stderr: keep });
  const ms = performance.now() - startedMs;
  const { user, system } = process.cpuUsage(startedCpu);
  const cpuMs = (user + system) / 1000;
  const peakBytes = process.resourceUsage().maxRSS * 1024;
  const result: Run = { code, output, ms, cpuMs, peakBytes };
  process.stdout.write(JSON.stringify(result));
}

async function runApart(argv: readonly string[]): Promise<Run> {
  const args = [import.meta.filename, '--alone', ...argv];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  let text = '';
  child.stdout.setEncoding('utf8').on('data', (part: string) => {
    text += part;
  });
  await new Promise((resolve) => child.on('close', resolve));
  const result = JSON.parse(text) as Run;
  if (result.code !== 0) throw new Error(`witan ${argv.join(' ')}: ${result.output}`);
  return result;
}

interface Settings {
  readonly manifests: number;
  readonly owners: number;
  readonly runs: number;
}

type Kind = 'first contact' | 'once more' | `after ${typeof ADDED} more manifests`;

async function measure(settings: Settings, directory: string): Promise<readonly Figure[]> {
  const fixture = new Fixture();
  fixture.cluster.manifestsKept = MANIFESTS_KEPT;
  const history = new LongHistory(fixture, settings.owners);
  for (let at = 0; at < REPLICAS; at += 1) await fixture.start();
  const ports = await freePorts(REPLICAS);
  const relays: Relay[] = [];
  const runs = new Map<string, { readonly unit: string; readonly values: readonly number[] }>();
  try {
    for (const [at, { address }] of fixture.replicas.entries()) {
      relays.push(await Relay.listen(ports[at] ?? 0, Number(address.split(':')[1])));
    }
    await history.begin();
    history.grow(settings.manifests - 1);
    const manifest = join(directory, 'manifest.json');
    await writeFile(manifest, fixture.cluster.manifest?.bytes ?? '');
    const verify = async (kind: Kind, config: string): Promise<void> => {
      const before = transferred(relays);
      const endpoints = ports.map((port) => `127.0.0.1:${port}`).join(',');
      const options = ['--endpoint', endpoints, '--config-dir', config, '--timeout', '120'];
      const { ms, cpuMs, peakBytes } = await runApart([
        'verify',
        '--manifest',
        manifest,
        ...options,
      ]);
      const bytes = transferred(relays) - before;
      const values: Readonly<Record<string, readonly [number, string]>> = {
        time: [ms / 1000, 's'],
        'CPU time': [cpuMs / 1000, 's'],
        transfer: [bytes / MIB, 'MiB'],
        'peak memory': [peakBytes / MIB, 'MiB'],
      };
      for (const [name, [value, unit]] of Object.entries(values)) {
        const key = `${kind}: ${name}`;
        const before = runs.get(key)?.values ?? [];
        runs.set(key, { unit, values: [...before, value] });
      }
    };
    for (let number = 1; number <= settings.runs; number += 1) {
      process.stderr.write(`run ${number} of ${settings.runs}\n`);
      const config = join(directory, `config-${number}`);
      await verify('first contact', config);
      await verify('once more', config);
      history.grow(ADDED);
      await verify(`after ${ADDED} more manifests`, config);
    }
  } finally {
    for (const relay of relays) relay.close();
    await fixture.close();
  }
  return [...runs].map(([name, { unit, values }]) => figure(name, unit, 'lower', values));
}

/** Records one run of an operation, at the age 0 (first month) or 1 (year ten). */
type Note = (name: string, age: number, cpuMs: number, bytes: number) => void;

async function cpuMsOf(work: () => unknown): Promise<number> {
  const started = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(started);
  return (user + system) / 1000;
}

async function compareAges({ runs }: Settings, directory: string): Promise<readonly Figure[]> {
  const samples: { name: string; unit: string; age: number; value: number }[] = [];
  const note: Note = (name, age, cpuMs, bytes) => {
    samples.push({ name: `${name}: CPU`, unit: 'ms', age, value: cpuMs });
    samples.push({ name: `${name}: bytes`, unit: 'KiB', age, value: bytes / 1024 });
  };
  // The two ages take turns, so that a change in the machine's load affects both.
  const hardware = makeHardware();
  const ages = [0, 1].map((age) => clientRuns(new Fixture(hardware), age, directory, note));
  try {
    for (let count = 0; count < runs * OPERATIONS; count += 1)
      for (const one of ages) await one.next();
  } finally {
    for (const one of ages) await one.return();
  }
  const snapshots = Array.from(agingState(), (state) => state.encodeSnapshot());
  for (let count = 0; count < runs; count += 1) {
    for (const [age, bytes] of snapshots.entries()) {
      const read = () =>
        StateMachine.decodeSnapshot(bytes, { parseManifest: parse, crypto: nodeCrypto });
      note('reading a snapshot', age, await cpuMsOf(read), bytes.byteLength);
    }
  }
  return [...Map.groupBy(samples, ({ name }) => name)].flatMap(([name, all]) => {
    const at = (age: number, when: string): Figure =>
      figure(
        `${name}, ${when}`,
        all[0]?.unit ?? '',
        'lower',
        all.filter((one) => one.age === age).map(({ value }) => value),
      );
    const [young, old] = [at(0, 'first month'), at(1, 'year ten')];
    return [
      young,
      old,
      figure(`${name}, ratio`, 'times', 'lower', [old.median / young.median], 1.5),
    ];
  });
}

/** Measures one operation at each step. */
async function* clientRuns(
  fixture: Fixture,
  age: number,
  parent: string,
  note: Note,
): AsyncGenerator<void, void> {
  const directory = await mkdtemp(join(parent, 'age-'));
  const { cluster, hardware } = fixture;
  cluster.manifestsKept = MANIFESTS_KEPT;
  const history = new LongHistory(fixture, 1);
  const [{ address }, [port = 0]] = [await fixture.start(), await freePorts(1)];
  const relay = await Relay.listen(port, Number(address.split(':')[1]));
  const endpoint = `127.0.0.1:${port}`;
  const [manifest, key] = [join(directory, 'manifest.json'), join(directory, 'owner.key.pem')];
  try {
    const others = workloadsWith([
      hardware.referenceValues({ ...WORKLOAD, hostData: '07'.repeat(32) }),
    ]);
    await history.begin({
      workloads: { ...others, web: { referenceValues: [hardware.referenceValues(WORKLOAD)] } },
    });
    await writeFile(manifest, cluster.manifest?.bytes ?? '');
    await writeFile(key, history.signers[0]?.pair.privateKeyPem.expose() ?? '', { mode: 0o600 });
    const approvers = { owners: cluster.manifest?.owners ?? [], threshold: 1 };
    const checkpoint = { generation: 1, transitionHash: cluster.head };
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const pod = async (binding: object): Promise<number> => {
      const approvedBuilds = new ApprovedBuilds({ approvers, ...binding });
      const own = { endpoints: [endpoint], approvedBuilds, prover: hardware.prover(WORKLOAD) };
      const [client, before] = [fixture.client(own), relay.bytesBack];
      const cpuMs = await cpuMsOf(() => client.issueCredentials({ privateKey }));
      client.close();
      // The relay counts a connection once it has closed.
      for (let tries = 0; relay.bytesBack === before; tries += 1) {
        if (tries === 2000) throw new Error('the connection of a pod did not close');
        await sleep(5);
      }
      return cpuMs;
    };
    if (age === 0) history.grow(MONTH - 1);
    else ageReplicas(fixture, history);
    for (let count = 0; count < 5; count += 1) await pod({});
    for (let count = 0; ; count += 1) {
      const where = ['--endpoint', endpoint, '--config-dir', join(directory, `config-${count}`)];
      const witan = async (...argv: string[]): Promise<number> =>
        (await runApart([...argv, '--manifest', manifest, ...where, '--timeout', '120'])).cpuMs;
      const operations = {
        'new pod': () => pod({}),
        'new pod with a checkpoint': () => pod({ checkpoint }),
        'verify in an empty directory': () => witan('verify'),
        set: async () => {
          await writeFile(manifest, '\n', { flag: 'a' });
          return await witan('set', '--owner-key', key);
        },
      };
      for (const [name, operation] of Object.entries(operations)) {
        const before = relay.bytesBack;
        note(name, age, await operation(), relay.bytesBack - before);
        yield;
      }
    }
  } finally {
    relay.close();
    await fixture.close();
  }
}

const transferred = (relays: readonly Relay[]): number =>
  relays.reduce((sum, { bytesBack }) => sum + bytesBack, 0);

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      manifests: { type: 'string', default: '10000' },
      owners: { type: 'string', default: '50' },
      runs: { type: 'string', default: '3' },
      ages: { type: 'boolean' },
      json: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const settings = {
    manifests: Number(values.manifests),
    owners: Number(values.owners),
    runs: Number(values.runs),
  };
  if (!Object.values(settings).every((value) => Number.isInteger(value) && value > 0)) {
    process.stderr.write(`--manifests, --owners and --runs are whole numbers above 0\n${USAGE}`);
    return 2;
  }
  const directory = await mkdtemp(join(tmpdir(), 'witan-long-history-'));
  try {
    const figures = await (values.ages === true ? compareAges : measure)(settings, directory);
    const text = values.json === true ? JSON.stringify({ figures }) : describeFigures(figures);
    process.stdout.write(`${text.trimEnd()}\n`);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
  return 0;
}

if (process.argv[2] === '--alone') await runAlone(process.argv.slice(3));
else process.exitCode = await main();
