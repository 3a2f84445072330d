/** Secrets and ConfigMaps in variables, commands and single files, which the host changes. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { until, type Owner } from '@witan/suite';
import { isRefusal } from '../agent.ts';
import { clusterOf, NATIVE_CLASS, WAIT_MS } from '../cluster.ts';
import { installCoordinators } from '../coordinators.ts';
import type { Interceptor } from '../hypervisor.ts';
import { step, type Rig } from '../rig.ts';
import type { Call, Reply } from '../ttrpc.ts';
import { logMatching } from './shop.ts';

const PASSWORD = 'held "pass"\n$(word)';
const USER = 'held-user';
/** Each has the length of the host's replacement, so that a request keeps its encoding. */
const [CONFIGURATION, HOST_CONFIGURATION] = ['mode=owner', 'mode=host!'];
const [PLAIN, HOST_PLAIN] = ['plain-of-owner', 'plain-of-host!'];
const PROGRAM = ['/usr/local/bin/node', '/app.mts'];

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');
const fromSecret = (name: string, secret: string, key: string): object => ({
  name,
  valueFrom: { secretKeyRef: { name: secret, key } },
});
const IN_MESH = {
  'witan.dev/mesh': 'true',
  'witan.dev/renewer': 'true',
  'witan.dev/token-files': 'aws=sts.amazonaws.com, azure=api://AzureADTokenExchange',
  // Tokens are then replaced after half a minute.
  'witan.dev/certificate-lifetime': '60s',
};
/** Not in the deployment's files, so its value is the host's. */
const FORGED_SECRET = {
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name: 'forged' },
  stringData: { value: '<witan-secret:../witan/key.pem>' },
};
const HELD_VARIABLE = fromSecret('PASSWORD', 'db', 'password');
const CONFIGURATION_FILE = { name: 'conf', subPath: 'app.conf', mountPath: '/etc/app.conf' };

/** A pod without root and with a read-only image, as in Bitnami's charts. */
function pod(name: string, image: string, own: object, spec: object = {}, more = {}): object {
  const { volumeMounts = [], ...rest } = own as { readonly volumeMounts?: readonly object[] };
  const container = {
    name: 'app',
    image,
    args: ['main'],
    securityContext: { readOnlyRootFilesystem: true, allowPrivilegeEscalation: false },
    volumeMounts: [{ name: 'tmp', mountPath: '/tmp' }, ...volumeMounts],
    readinessProbe: { exec: { command: [...PROGRAM, 'probe'] }, timeoutSeconds: 60 },
    lifecycle: { postStart: { exec: { command: [...PROGRAM, 'hook'] } } },
    ...rest,
  };
  const annotations = {
    'witan.dev/logs': '*',
    'witan.dev/renewer': 'false',
    ...more,
  };
  const token = { serviceAccountToken: { path: 'token' } };
  const volumes = [
    { name: 'tmp', emptyDir: { medium: 'Memory' } },
    { name: 'out', emptyDir: { medium: 'Memory' } },
    { name: 'conf', configMap: { name: 'conf' } },
    { name: 'db', secret: { secretName: 'db' } },
    { name: 'login', projected: { sources: [token, { secret: { name: 'db' } }] } },
  ];
  const securityContext = { runAsNonRoot: true, runAsUser: 1001, runAsGroup: 1001, fsGroup: 1001 };
  return {
    kind: 'Pod',
    metadata: { name, annotations },
    spec: {
      runtimeClassName: NATIVE_CLASS,
      securityContext,
      containers: [container],
      volumes,
      ...spec,
    },
  };
}

function everyUse(name: string, image: string, spec: object = {}, annotations = {}): object {
  const setting = { configMapKeyRef: { name: 'conf', key: 'app.conf' } };
  const container = {
    args: ['main', '--password=$(PASSWORD)'],
    envFrom: [{ prefix: 'DB_', secretRef: { name: 'db' } }],
    env: [
      HELD_VARIABLE,
      fromSecret('PLAIN', 'plain', 'value'),
      { name: 'SETTING', valueFrom: setting },
      { name: 'URL', value: 'db://$(DB_user):$(PASSWORD)@db' },
    ],
    volumeMounts: [
      CONFIGURATION_FILE,
      { name: 'db', subPath: 'password', mountPath: '/etc/password' },
      { name: 'out', subPath: 'server.properties', mountPath: '/etc/server.properties' },
      { name: 'login', mountPath: '/login' },
    ],
  };
  const volumeMounts = [{ name: 'out', mountPath: '/out' }];
  const prepare = { name: 'prepare', image, args: ['prepare'], env: [HELD_VARIABLE], volumeMounts };
  return pod(name, image, container, { ...spec, initContainers: [prepare] }, annotations);
}

function yamlWith(image: string): string {
  const unheld = (name: string, value: string): object => ({
    kind: 'Secret',
    metadata: { name, annotations: { 'witan.dev/held': 'false' } },
    stringData: { value },
  });
  const env = [fromSecret('PLAIN', 'changed', 'value')];
  const volumeMounts = [CONFIGURATION_FILE];
  const combined = [
    fromSecret('PLAIN', 'plain', 'value'),
    fromSecret('SERVER', 'forged', 'value'),
    { name: 'URL', value: 'http://$(SERVER)/$(PLAIN)' },
  ];
  // Without fsGroup, only Witan's own group gives this user the values.
  const securityContext = { runAsUser: 1001, runAsGroup: 1002 };
  return [
    {
      kind: 'Secret',
      metadata: { name: 'db' },
      stringData: { password: PASSWORD, user: USER, unset: '' },
    },
    unheld('plain', 'measured'),
    unheld('changed', PLAIN),
    { kind: 'ConfigMap', metadata: { name: 'conf' }, data: { 'app.conf': CONFIGURATION } },
    everyUse('every-use', image),
    everyUse('meshed', image, { securityContext }, IN_MESH),
    pod('changed-file', image, { volumeMounts }),
    pod('bound-file', image, { volumeMounts }, { securityContext: { runAsUser: 0 } }),
    pod('changed-variable', image, { env }),
    pod('unprotected', image, { env, volumeMounts }, {}, { 'witan.dev/changing': '*' }),
    pod('forged', image, { env: combined }),
  ]
    .map((object) => JSON.stringify({ apiVersion: 'v1', ...object }))
    .join('\n---\n');
}

function replaced(call: Call, before: string, after: string): Call {
  const text = Buffer.from(call.payload).toString('latin1').replaceAll(before, after);
  return { ...call, payload: Buffer.from(text, 'latin1') };
}

/** Changes only the application's copy, so that the initializer finds nothing wrong. */
const changeFile: Interceptor = (call, forward) => {
  const isFile = call.method === 'CopyFile' && Buffer.from(call.payload).includes('-app.conf');
  return forward(isFile ? replaced(call, CONFIGURATION, HOST_CONFIGURATION) : call);
};

/** Tries each request first with a value of its own in place of a placeholder. */
function changeVariable(replies: Map<string, Reply>): Interceptor {
  const before = 'PASSWORD=<witan-secret:db/password>';
  return async (call, forward) => {
    if (Buffer.from(call.payload).includes(before) && !replies.has(call.method)) {
      const after = 'PASSWORD='.padEnd(before.length, 'x');
      replies.set(call.method, await forward(replaced(call, before, after)));
    }
    return await forward(call);
  };
}

async function deploy(rig: Rig, owner: Owner): Promise<void> {
  const { registry } = await clusterOf(rig);
  const content = readFileSync(join(import.meta.dirname, 'secret-uses-main.ts'));
  const image = await registry.add(
    'registry.example.com/secret-uses',
    [{ path: 'app.mts', mode: 0o644, content }],
    { entrypoint: PROGRAM, layers: registry.nodeLayers() },
  );
  const files = [`--file=${owner.write('app.yaml', yamlWith(image))}`, '--hold-secrets'];
  files.push(`--namespace=${owner.cluster.namespace}`);
  const images = owner.write('images.json', JSON.stringify(registry.configurations));
  const key = `--owner=${owner.keyFile.replace('.key.', '.pub.')}`;
  const options = ['--out=made', '--kubernetes=1.34', `--image-configurations=${images}`];
  await owner.witan(['generate', ...files, key, ...options]);
  await owner.ask(['set', '--manifest=made/manifest.json', `--owner-key=${owner.keyFile}`]);
  await owner.ask(['secret', 'set', ...files, `--owner-key=${owner.keyFile}`]);
  const made = owner.read('made/app.yaml');
  assert.doesNotMatch(made, new RegExp(`${USER}|\\(word\\)`));
  const filled = made.replaceAll(/"(password|user)": ?""/g, '"$1":"of-the-host"');
  assert.notEqual(filled, made);
  await owner.cluster.apply(JSON.stringify(FORGED_SECRET));
  await owner.cluster.apply(filled.replace(PLAIN, HOST_PLAIN));
}

/** What the main process, the probe and the hook saw. */
async function seenIn(owner: Owner, name: string): Promise<readonly Record<string, unknown>[]> {
  const log = await logMatching(owner, name, 'app', /seen \[.*\]/);
  return JSON.parse(/seen (\[.*\])/.exec(log)?.[1] ?? '') as Record<string, unknown>[];
}

async function checkEveryUse(owner: Owner, name: string): Promise<void> {
  const expected = {
    PASSWORD: sha256(PASSWORD),
    DB_user: sha256(USER),
    URL: sha256(`db://${USER}:${PASSWORD}@db`),
    PLAIN: sha256('measured'),
    SETTING: sha256(CONFIGURATION),
    '/etc/app.conf': sha256(CONFIGURATION),
    '/etc/password': sha256(PASSWORD),
    '/etc/server.properties': sha256(`password=${PASSWORD}`),
    '/login/password': sha256(PASSWORD),
    argument: sha256(''),
    token: true,
  };
  const main = { ...expected, argument: sha256(`--password=${PASSWORD}`) };
  assert.deepEqual(await seenIn(owner, name), [main, expected, expected]);
}

async function checkTokenFiles(owner: Owner): Promise<void> {
  const log = await logMatching(owner, 'meshed', 'app', /replaced.*replaced/s);
  for (const token of ['aws ES256 sts.amazonaws.com', 'azure RS256 api://AzureADTokenExchange']) {
    for (const event of ['found', 'replaced']) assert.ok(log.includes(`${event} ${token}\n`), log);
  }
}

export async function secretUsesScenario(rig: Rig): Promise<void> {
  const owner = await installCoordinators(rig, 'secret-uses', 1);
  const { hypervisor } = await clusterOf(rig);
  const replies = new Map<string, Reply>();
  hypervisor.interceptor = (name) => (name === 'every-use' ? changeVariable(replies) : changeFile);
  await step('generated the pods, and imported the held values', () => deploy(rig, owner));
  await step('a process, its probe and its hook got every value', () =>
    checkEveryUse(owner, 'every-use'),
  );
  await step('the policy refused another value for a placeholder', async () => {
    for (const method of ['CreateContainer', 'ExecProcess']) {
      const reply = await until(method, WAIT_MS, () => Promise.resolve(replies.get(method)));
      assert.ok(isRefusal(reply), `${method} was not refused: ${reply.message}`);
    }
  });
  await step('a changed file and a changed variable stopped their pods', async () => {
    await logMatching(owner, 'changed-file', 'app', /untrusted or unreadable \/etc\/app\.conf/);
    await logMatching(owner, 'changed-variable', 'witan-initializer', /CONTENT_DIFFERS/);
  });
  await step(
    'a pod that allows root got the measured file instead of the changed one',
    async () => {
      const [main] = await seenIn(owner, 'bound-file');
      assert.equal(main?.['/etc/app.conf'], sha256(CONFIGURATION));
    },
  );
  await step('control: both changes reached a pod with witan.dev/changing', async () => {
    const [main] = await seenIn(owner, 'unprotected');
    const found = [main?.['/etc/app.conf'], main?.['PLAIN']];
    assert.deepEqual(found, [HOST_CONFIGURATION, HOST_PLAIN].map(sha256));
  });
  await step('a pod in the mesh got every value', () => checkEveryUse(owner, 'meshed'));
  await step('its token files were there at its start, and were replaced', () =>
    checkTokenFiles(owner),
  );
  await step("the host's placeholder did not put the pod's key into a variable", async () => {
    const log = await logMatching(owner, 'forged', 'app', /seen \[|invalid placeholder/);
    assert.doesNotMatch(log, /seen/);
  });
}
