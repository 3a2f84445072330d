/** Readers of policies and recorded requests for `npm run fuzz`. */
import { fromUtf8, utf8 } from '@witan/core';
import {
  answersOf,
  describePolicy,
  findPolicies,
  knownImages,
  policyIn,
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
