/** `npm run bench -- revisions`: what the revisions of many applications add to a replica. */
import { hash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { INITDATA_FILE, Revisions } from '../../../packages/cli/src/revisions/store.ts';
import { fromUtf8, utf8 } from '../../../packages/core/src/index.ts';
import {
  imagesOfDeployment,
  knownImages,
  readSources,
  transformDeployment,
} from '../../../packages/kubernetes/src/index.ts';
import { valuesName, type Attachments } from '../../../packages/manifest/src/index.ts';
import { readReachable } from '../../../packages/oci/src/index.ts';
import * as states from '../../../packages/state-machine/testing/index.ts';
import { figure, tellFigures, type Figure } from '../cluster/measure.ts';

const USAGE = `Usage: npm run bench -- revisions [--applications N] [--json]

Stores ten revisions of N applications (default: 100, at most 200) with five workloads each in the
state machine, and compares its memory and snapshot with the same manifests without records.

Example: npm run -s bench -- revisions --applications 10
`;

const MIB = 1024 * 1024;
const MIB_PER_100_MAX = 64;
const REVISIONS = 10;
const WORKLOADS = ['web', 'api', 'worker', 'cache', 'db'];
/** Stands for a chart's compressed values and defaults, which are stored whole. */
const VALUES_BYTES = 4096;
const FIRST_DIGEST = hash('sha256', 'first');

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

const imageOf = (name: string, digest: string): string =>
  `registry.example.com/${name}@sha256:${digest}`;

function deploymentOf(application: string, digest: string): string {
  const objects = WORKLOADS.map((role) => {
    const name = `${application}-${role}`;
    const env = Array.from(
      { length: 20 },
      (_, at) => `{ name: SETTING_${at}, value: v${hash('sha256', name + at).slice(0, 16)} }`,
    );
    return `apiVersion: apps/v1
kind: Deployment
metadata:
  name: ${name}
spec:
  selector:
    matchLabels: { app: ${name} }
  template:
    metadata:
      labels: { app: ${name} }
    spec:
      runtimeClassName: kata-qemu-snp
      containers:
      - name: app
        image: ${imageOf(application, digest)}
        env:
        - ${env.join('\n        - ')}
`;
  });
  return objects.join('---\n');
}

async function initdataOf(application: string, digest: string): Promise<readonly string[]> {
  const sources = readSources([{ name: 'a.yaml', text: deploymentOf(application, digest) }]);
  const known = JSON.stringify({ [imageOf(application, digest)]: { Entrypoint: ['/app'] } });
  const { images } = await readReachable(imagesOfDeployment(sources), knownImages(known, 'images'));
  const { workloads } = transformDeployment(sources, {
    coordinator: { endpoints: ['witan.witan:7070'], referenceValues: [{ tee: 'snp' }] },
    initializerImage: imageOf('initializer', hash('sha256', 'initializer')),
    namespace: application,
    images,
  });
  if (!workloads.every(({ isEnforced }) => isEnforced)) throw new Error('a pod has no policy');
  return workloads.map(({ initdata }) => fromUtf8(initdata));
}

/** One upgrade of one application. */
interface Step {
  readonly workloads: object;
  readonly applications: object;
  readonly attachments: Attachments;
}

/** Every revision changes the image of every pod, a held value and the chart's values. */
function stepOf(application: string, first: readonly string[], earlier: string[]): Step {
  const store = new Revisions(application, undefined);
  const digest = randomBytes(32).toString('hex');
  const password = `${application}/db/password`;
  const initdata = first.map((one) => utf8(one.replaceAll(FIRST_DIGEST, digest)));
  const pods = initdata.map((one) => hash('sha256', one));
  const workloads = new Map(
    pods.map((hostData, at) => [
      `${application}-${WORKLOADS[at]}`,
      {
        application,
        importedSecrets: [password],
        referenceValues: [{ measurement: 'ab'.repeat(48), hostData }],
      },
    ]),
  );
  const files = new Map(initdata.map((one, at) => [INITDATA_FILE + pods[at], one]));
  const version = earlier.length + 1;
  const { digest: current } = store.add({
    part: { workloads, meshWorkloads: new Map(), services: new Map() },
    pods: new Map(pods.map((one) => [one, [password]])),
    files: store.addFiles(files.set('rendering', utf8(deploymentOf(application, digest)))),
    secrets: new Map([[password, { version, value: store.addValue(password, randomBytes(32)) }]]),
    values: store.addValue(valuesName(application), randomBytes(VALUES_BYTES)),
    held: new Map([[password, { origin: 'supplied', inputs: ['password'], serial: version }]]),
    helm: { release: application, namespace: application, revision: version, shownValues: {} },
    objects: new Map([...workloads.keys()].map((name) => [name, `Deployment ${name}`])),
    tags: new Map([[`${application}:${version}`, digest]]),
    namespaces: [application],
    options: ['--hold-secrets'],
    encryptedClaims: [],
  });
  earlier.unshift(current);
  return {
    workloads: Object.fromEntries(workloads),
    applications: { [application]: { current, revisions: [...earlier] } },
    attachments: store.attachmentsFor({ current, revisions: [current] }),
  };
}

async function usedMib(): Promise<number> {
  // Buffers are released some time after a collection.
  for (let round = 0; round < 3; round += 1) await sleep(50, collect());
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return (heapUsed + arrayBuffers) / MIB;
}

/** One update for each application, so that the retained manifests fill up too. */
function stateOf(histories: readonly (readonly Step[])[], hasRecords: boolean): states.State {
  const state = states.newState();
  states.useVersion(state);
  const [workloads, applications] = [{}, {}];
  for (const [at, steps] of histories.entries()) {
    Object.assign(workloads, steps.at(-1)?.workloads);
    Object.assign(applications, steps.at(-1)?.applications);
    const manifest = states.manifestBytes({ workloads, ...(hasRecords && { applications }) });
    const attachments = hasRecords
      ? states.attachmentsOf(steps.map((one) => one.attachments))
      : undefined;
    const command = states.setManifest(state, manifest, {
      requestKey: states.key(at),
      attachments,
    });
    const { result } = states.applyNext(state, command);
    if (result.kind !== 'manifest-set') throw new Error(JSON.stringify(result));
  }
  return state;
}

async function measure(count: number): Promise<readonly Figure[]> {
  // Generating every revision would take ten times as long as replacing the digest.
  const other = hash('sha256', 'other');
  const replaced = (await initdataOf('sample', FIRST_DIGEST))
    .join()
    .replaceAll(FIRST_DIGEST, other);
  if (replaced !== (await initdataOf('sample', other)).join())
    throw new Error('a new image changes more than its digest');
  const histories: Step[][] = [];
  for (let at = 0; at < count; at += 1) {
    const first = await initdataOf(`app${at}`, FIRST_DIGEST);
    const earlier: string[] = [];
    histories.push(Array.from({ length: REVISIONS }, () => stepOf(`app${at}`, first, earlier)));
  }
  const held = [false, true].map((hasRecords) => stateOf(histories, hasRecords));
  histories.length = 0;
  const [plain = 0, full = 0] = held.map((one) => one.encodeSnapshot().byteLength / MIB);
  const [, counted = 0] = held.map((one) => one.revisions.bytes / MIB);
  const used: number[] = [];
  for (const length of [2, 1, 0]) {
    held.length = length;
    used.push(await usedMib());
  }
  const [both = 0, one = 0, none = 0] = used;
  const target = (MIB_PER_100_MAX * count) / 100;
  return [
    figure('initdata of one pod', 'KiB', 'lower', [replaced.length / WORKLOADS.length / 1024]),
    figure('memory without records', 'MiB', 'lower', [one - none]),
    figure('memory added by records', 'MiB', 'lower', [both - one - (one - none)], target),
    figure('snapshot without records', 'MiB', 'lower', [plain]),
    figure('snapshot added by records', 'MiB', 'lower', [full - plain], target),
    figure('counted towards the limit', 'MiB', 'lower', [counted]),
  ];
}

const { values } = parseArgs({
  options: {
    applications: { type: 'string', default: '100' },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
});
const count = Number(values.applications);
if (values.help === true) process.stdout.write(USAGE);
else if (Number.isInteger(count) && count > 0 && count <= 200) {
  process.exitCode = tellFigures(await measure(count), values.json);
} else {
  process.stderr.write(`--applications takes a number from 1 to 200\n${USAGE}`);
  process.exitCode = 2;
}
