/** The owner reads a crashed container's output, and the node has only ciphertext. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { until, type Owner } from '@witan/suite';
import { nodeScope } from '../../charts/release.ts';
import { scan } from '../../charts/scan.ts';
import { clusterOf, NATIVE_CLASS } from '../cluster.ts';
import { installCoordinators } from '../coordinators.ts';
import { step, type Rig } from '../rig.ts';

const WAIT_MS = 120_000;
/** Prints its argument in capitals, so that the pod's specification does not have the output. */
const PROGRAM = `const fs = require('node:fs');
const [mode, word] = process.argv.slice(2);
fs.writeFileSync('/dev/stdout', mode + ' has started\\n');
fs.writeSync(2, word.toUpperCase());
if (mode === 'crash') process.exit(7);`;
const newWord = (): string => `word${randomBytes(12).toString('hex')}`;

async function deploy(rig: Rig, owner: Owner, hidden: string, shown: string): Promise<string> {
  const { registry } = await clusterOf(rig);
  const image = await registry.add(
    'registry.example.com/logs',
    [{ path: 'app.cjs', mode: 0o644, content: Buffer.from(PROGRAM) }],
    { entrypoint: ['/usr/local/bin/node', '/app.cjs'], layers: registry.nodeLayers() },
  );
  const crash = { name: 'app', image, args: ['crash', hidden] };
  const securityContext = { runAsUser: 1001, runAsGroup: 1001, readOnlyRootFilesystem: true };
  const app = { ...crash, securityContext, terminationMessagePolicy: 'FallbackToLogsOnError' };
  const control = { name: 'control', image, args: ['control', shown] };
  const runtimeClassName = NATIVE_CLASS;
  const template = {
    metadata: { annotations: { 'witan.dev/renewer': 'false' } },
    spec: { runtimeClassName, restartPolicy: 'Never', containers: [app] },
  };
  const items = [
    // Its failure ends the rollout at once.
    {
      apiVersion: 'batch/v1',
      kind: 'Job',
      metadata: { name: 'once' },
      spec: { backoffLimit: 0, template },
    },
    {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: {
        name: 'loop',
        annotations: { 'witan.dev/logs': 'control', 'witan.dev/mesh': 'true' },
      },
      spec: { runtimeClassName, initContainers: [control], containers: [app] },
    },
  ];
  const { code, stderr } = await owner.tryWitan([
    'deploy',
    `--file=${owner.write('app.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))}`,
    `--image-configurations=${owner.write('images.json', JSON.stringify(registry.configurations))}`,
    '--namespace=logs',
    '--application=logs',
    '--encrypt-logs',
    '--show-logs',
  ]);
  owner.write('deploy.log', stderr);
  assert.equal(code, 1, stderr);
  return stderr;
}

export async function logsScenario(rig: Rig): Promise<void> {
  const owner = await installCoordinators(rig, 'logs', 1);
  const [hidden, shown, sinceMs] = [newWord(), newWord(), Date.now()];
  const output = `crash has started\n${hidden.toUpperCase()}\n`;
  const command = ['logs', '--namespace=logs', `--key=${owner.keyFile}`];
  await step('a failed rollout showed the last lines', async () => {
    const said = await deploy(rig, owner, hidden, shown);
    assert.match(said, /the owner owner can decrypt the logs/);
    assert.match(said, new RegExp(`^\\| ${hidden.toUpperCase()}$`, 'm'));
  });
  await step('read the log of a pod whose guest is gone', async () => {
    assert.equal(await owner.ask([...command, 'job/once', '--follow', '--since=1h']), output);
  });
  await step('read the previous run of a crash loop in the mesh', async () => {
    const restarts = ['pod/loop', '-o=jsonpath={.status.containerStatuses[0].restartCount}'];
    const hasRestarted = async (): Promise<true | undefined> =>
      Number(await owner.cluster.kubectl('get', ...restarts)) >= 2 || undefined;
    await until('two restarts', WAIT_MS, hasRestarted, 1_000);
    assert.equal(await owner.ask([...command, 'loop', '--previous']), output);
    assert.ok((await owner.ask([...command, 'loop'])).startsWith(output + output));
  });
  await step('the node has the output of the control, and not that of the crash', () => {
    const words = Object.entries({ hidden: hidden.toUpperCase(), shown: shown.toUpperCase() });
    const found = scan(nodeScope(rig, [], sinceMs), new Map(words));
    assert.deepEqual([...new Set(found.map(({ secret }) => secret))], ['shown']);
    return Promise.resolve();
  });
}
