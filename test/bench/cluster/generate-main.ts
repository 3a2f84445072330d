/**
 * `npm run bench -- generate`: the built `witan generate` on a file of many documents, in turn with
 * `kubectl kustomize`, which reads the same file and adds an annotation to each.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { VALUES } from '@witan/cli/testing';
import { figure, tellFigures, type Figure } from './measure.ts';

/** Witan's time divided by kustomize's. */
const RATIO_MAX = { mixed: 1.5, pods: 1.9 };

const USAGE = `Usage: npm run bench -- generate [--count N] [--runs N] [--json]

Prepares files of N documents (default: 1000) with the program of \`npm run build\`: one
with a ConfigMap, a Service and a confidential Deployment for each application, and one with such
Deployments alone. Exits with code 1 if either has become slower, relative to
kubectl kustomize.

Example: npm run -s bench -- generate --count 10000 --runs 1
`;

/** For each thousand documents, and for fewer. */
const MS_MAX = 3000;
const PROGRAM = join(import.meta.dirname, '../../../dist/bin/witan.js');
const IMAGE = `registry.example.com/app@sha256:${'1'.repeat(64)}`;
const INITIALIZER = `registry.example.com/initializer@sha256:${'2'.repeat(64)}`;

function applicationNamed(name: string): readonly string[] {
  return [
    `apiVersion: v1
kind: ConfigMap
metadata:
  name: ${name}
data:
  CURRENCY: EUR
  LOG_LEVEL: info
`,
    `apiVersion: v1
kind: Service
metadata:
  name: ${name}
spec:
  selector:
    app: ${name}
  ports:
    - port: 443
      targetPort: 8443
`,
    deploymentNamed(name),
  ];
}

function deploymentNamed(name: string): string {
  return `apiVersion: apps/v1
kind: Deployment
metadata:
  name: ${name}
  labels:
    app: ${name}
spec:
  replicas: 2
  selector:
    matchLabels:
      app: ${name}
  template:
    metadata:
      labels:
        app: ${name}
    spec:
      runtimeClassName: kata-qemu-snp
      containers:
        - name: app
          image: ${IMAGE}
          args: [--listen, ':8443', --name, ${name}]
          env:
            - name: LOG_LEVEL
              value: info
          ports:
            - containerPort: 8443
`;
}

/** @returns milliseconds */
function timeOf(program: string, argv: readonly string[]): number {
  const started = performance.now();
  const { status, error, stderr } = spawnSync(program, argv, { maxBuffer: 2 ** 30 });
  const ms = performance.now() - started;
  if (status !== 0) throw new Error(`${program} failed: ${error?.message ?? String(stderr)}`);
  return ms;
}

interface Settings {
  readonly directory: string;
  readonly runs: number;
}

/** Both programs in turn. */
async function measure(
  what: string,
  documents: readonly string[],
  { directory, runs }: Settings,
  ratioMax: number,
  target?: number,
): Promise<readonly Figure[]> {
  const path = (name: string): string => join(directory, name);
  await writeFile(path('app.yaml'), documents.join('---\n'));
  const files = ['-f', path('app.yaml'), '--out', path('made')];
  const values = ['--reference-values', path('values.json'), '--owner', path('alice.pub.pem')];
  const images = ['--initializer-image', INITIALIZER, '--image-configurations'];
  const generate = [PROGRAM, 'generate', ...files, ...values, ...images, path('images.json')];
  const times: number[] = [];
  const peerTimes: number[] = [];
  for (let run = 0; run < runs; run += 1) {
    await rm(path('made'), { recursive: true, force: true });
    times.push(timeOf(process.execPath, generate));
    peerTimes.push(timeOf('kubectl', ['kustomize', directory]));
  }
  // Adjacent runs are compared, because they share the machine's load.
  const ratios = times.map((ms, run) => ms / (peerTimes[run] ?? Number.NaN));
  return [
    figure(`witan generate, ${what}`, 'ms', 'lower', times, target),
    figure(`kubectl kustomize, ${what}`, 'ms', 'lower', peerTimes),
    figure(`ratio to kustomize, ${what}`, 'x', 'lower', ratios, ratioMax),
  ];
}

async function measureBoth(count: number, settings: Settings): Promise<readonly Figure[]> {
  const write = async (name: string, value: unknown): Promise<void> => {
    await writeFile(join(settings.directory, name), JSON.stringify(value));
  };
  await write('values.json', VALUES);
  await write('images.json', { [IMAGE]: { Entrypoint: ['/app'] } });
  await write('kustomization.yaml', {
    resources: ['app.yaml'],
    commonAnnotations: { prepared: 'true' },
  });
  const owner = ['owner', 'create', '--name', 'alice', '--out', settings.directory];
  timeOf(process.execPath, [PROGRAM, ...owner]);
  const names = Array.from({ length: count }, (_, index) => `app-${index}`);
  const documents = names.flatMap(applicationNamed).slice(0, count);
  const target = MS_MAX * Math.max(1, count / 1000);
  return [
    ...(await measure(`${count} documents`, documents, settings, RATIO_MAX.mixed, target)),
    ...(await measure(
      `${count} Deployments`,
      names.map(deploymentNamed),
      settings,
      RATIO_MAX.pods,
    )),
  ];
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      count: { type: 'string', default: '1000' },
      runs: { type: 'string', default: '5' },
      json: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const [count, runs] = [Number(values.count), Number(values.runs)];
  // The third document is the first confidential one.
  if (!(Number.isInteger(count) && count >= 3 && Number.isInteger(runs) && runs > 0)) {
    process.stderr.write(`--count is a number from 3 on, and --runs one above 0\n${USAGE}`);
    return 2;
  }
  if (!existsSync(PROGRAM)) {
    process.stderr.write('there is no dist/bin/witan.js; npm run build makes it\n');
    return 2;
  }
  const directory = await mkdtemp(join(tmpdir(), 'witan-generate-'));
  try {
    return tellFigures(await measureBoth(count, { directory, runs }), values.json);
  } finally {
    await rm(directory, { recursive: true });
  }
}

process.exitCode = await main();
