/** Readers of policies and recorded requests for `npm run fuzz`. */
import { fromUtf8, utf8 } from '@witan/core';
import {
  answersOf,
  describePolicy,
  findPolicies,
  ImageLock,
  knownImages,
  parseSelector,
  policyIn,
  readConfig,
  readRequests,
  type PodPolicy,
} from '../../packages/kubernetes/src/index.ts';
import { writeInitdata } from '@witan/manifest';
import type { ImageTarget } from './images.ts';

const IMAGE = `registry.example.com/app@sha256:${'1'.repeat(64)}`;
const POD = {
  hostname: '^',
  sharesProcesses: false,
  fsGroups: [],
  sysctls: {},
  annotations: {},
  copied: ['hosts'],
  changing: [],
  containers: {
    app: {
      image: IMAGE,
      arguments: ['/app', ['--ip=', { variable: 'IP' }]],
      environment: ['A=b'],
      fromHost: [{ name: 'IP', form: '^[0-9.]+$', optional: false }],
      fromHostname: {},
      optionalCapabilities: [],
      services: 'all',
      uid: 1,
      gids: [1],
      groups: [],
      moreGroups: [],
      capabilities: ['KILL'],
      noNewPrivileges: true,
      directory: '/',
      terminal: false,
      readonlyRoot: true,
      unmasked: false,
      sysctls: {},
      mounts: { '/data': { copied: 'data', options: ['rbind rprivate rw'] } },
      shadowed: [],
      rootPropagation: '',
      gpus: 0,
      terminationLog: null,
      devices: [],
      commands: [['/ready']],
      logs: false,
      ended: [],
      running: [],
      before: [],
      neededBy: [],
    },
  },
} as const satisfies PodPolicy;
/** The rules themselves do not matter to those who read the pod's own part. */
const REGO = `package agent_policy\n\n# This pod.\npod := ${JSON.stringify(POD, undefined, 2)}\n`;

const config = { Entrypoint: ['/app'], Env: ['A=b'], User: '1:2', Volumes: { '/data': {} } };
const request = { kind: 'CopyFileRequest', request: { path: '/a', file_type: 'Regular' } };

const DIGEST = `sha256:${'1'.repeat(64)}`;
const locked = {
  entrypoint: ['/app'],
  command: [],
  environment: [],
  workingDirectory: '',
  volumes: [],
};
const LOCK = JSON.stringify({
  apiVersion: 'witan.dev/v1',
  kind: 'ImageLock',
  tags: { 'app:1': DIGEST },
  images: { [DIGEST]: { ...locked, bytes: 1, user: { uid: 1, gid: 2, groups: [3] } } },
});
const CONFIG = `options: { all: true }
workloads:
  - match: { kind: Pod, name: d*-*, selector: app=db }
    runtimeClass: kata-qemu-snp
    annotations: { witan.dev/secrets: [a, b] }
`;

/** Refusals of text that is not UTF-8, and of what the readers do not take. */
const ERRORS = ['BytesError', 'KubernetesError'];

/** All of them. */
export function policyTargets(): readonly ImageTarget[] {
  return [
    {
      name: 'knownImages',
      errors: ERRORS,
      seeds: [utf8(JSON.stringify({ [IMAGE]: config }))],
      run: async (bytes) => {
        const { user, entrypoint } = await knownImages(fromUtf8(bytes), 'images.json')(IMAGE);
        const isSound = Number.isSafeInteger(user.uid) && Number.isSafeInteger(user.gid);
        return isSound && Array.isArray(entrypoint) ? undefined : 'a user that is no number';
      },
    },
    ...generateTargets(),
    {
      name: 'readRequests',
      errors: ERRORS,
      seeds: [utf8(JSON.stringify(request)), utf8(`${JSON.stringify(request)},\n`)],
      run: (bytes) => {
        const requests = readRequests(fromUtf8(bytes), 'request.json');
        const allowed = answersOf(POD, requests).some((answer) => answer.allowed);
        return allowed ? 'a file outside of all containers was allowed' : undefined;
      },
    },
    {
      name: 'policyIn',
      errors: ERRORS,
      seeds: [writeInitdata({ 'policy.rego': REGO, 'witan.json': '{}\n' })],
      run: (bytes) => (policyIn(bytes) === undefined ? 'refused' : undefined),
    },
    {
      name: 'findPolicies',
      errors: ERRORS,
      seeds: [utf8(REGO), writeInitdata({ 'policy.rego': REGO })],
      run: (bytes) => {
        const found = findPolicies({ name: 'pod', text: fromUtf8(bytes) });
        const lines = found.flatMap(({ policy }) => (policy ? describePolicy(policy.pod) : []));
        return lines.length > 0 ? undefined : 'refused';
      },
    },
  ];
}

/** The readers of the lock file, the configuration file and selectors. */
function generateTargets(): readonly ImageTarget[] {
  return [
    {
      name: 'ImageLock',
      errors: ERRORS,
      seeds: [utf8(LOCK)],
      run: (bytes) => {
        const text = ImageLock.parse(fromUtf8(bytes), 'witan.lock').toString();
        return ImageLock.parse(text, 'witan.lock').toString() === text ? undefined : 'not stable';
      },
    },
    {
      name: 'readConfig',
      errors: ERRORS,
      seeds: [utf8(CONFIG)],
      run: (bytes) => {
        const { rules } = readConfig({ name: 'config.yaml', text: fromUtf8(bytes) }, (error) => {
          throw error;
        });
        const subject = { kind: 'Pod', name: 'db-0', namespace: 'shop', labels: { app: 'db' } };
        for (const { matches } of rules) matches(subject);
        return undefined;
      },
    },
    {
      name: 'parseSelector',
      errors: ERRORS,
      seeds: [utf8('app=db,!old,tier notin (a, b),zone!=c')],
      run: (bytes) => {
        parseSelector({ value: fromUtf8(bytes), path: '--selector' })({ app: 'db' });
        return undefined;
      },
    },
  ];
}
