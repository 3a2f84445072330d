/** The ways in which the step `doctor` breaks an installation, and their repairs. */
import assert from 'node:assert/strict';
import { gunzipSync, gzipSync } from 'node:zlib';
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { COORDINATORS, runTemplate, type NodePower } from '@witan/suite';
import type { Finding } from '../../../packages/cli/src/diagnosis/findings.ts';
import type { Operator } from './operator.ts';

/** Gets the finding that names the cause. */
type Repair = (finding: Finding) => Promise<unknown>;

/** One way to break a healthy installation. */
export interface Fault {
  /** What a failed finding must say. */
  readonly found: RegExp;
  /** What its next step must say. */
  readonly next: RegExp;
  /** @returns undefined if this cluster cannot be broken in this way */
  readonly inject: (operator: Operator, power?: NodePower) => Promise<Repair | undefined>;
}

type Inject = Fault['inject'];

const SCALE = /kubectl scale .* --replicas \d+/;
const RECOVER = /witan recover --share SHARE --key KEY/;
const RESTORE = /witan backup restore FILE --key KEY/;
const ROLLBACK = /witan rollback web --to \d+/;
const SET_SECRET = /witan secret set \S+ --from-file FILE/;
/** An ordinary upgrade prints no more. */
const SCREEN_LINES = 30;
const MISSING_IMAGE = 'localhost/witan/missing:1';

const kubectl = ({ cluster }: Operator, line: string): Promise<string> =>
  cluster.kubectl(...line.split(' '));
const replaceWeb = (operator: Operator) => kubectl(operator, 'delete pod -l app=web --wait=false');
const undo = (operator: Operator) => kubectl(operator, 'rollout undo deployment/web');
const kill = (operator: Operator, pods: string) =>
  kubectl(operator, `delete pods ${pods} --grace-period=1 --wait=false`);

/** Only its developers can repair a program, so the printed command must show them the reason. */
function misbehaves(name: string, shown?: RegExp): Inject {
  return async (operator) => {
    // The container may end before kubectl has the result.
    await operator.cluster
      .runIn('deployment/web', `fs.writeFileSync('/faults/${name}', '')`)
      .catch(() => undefined);
    return async (finding) => {
      if (shown) assert.match(await operator.follow(finding, /kubectl .*/), shown);
      await replaceWeb(operator);
    };
  };
}

function patched(template: object): Inject {
  return async (operator) => {
    const patch = JSON.stringify({ spec: { template } });
    await operator.cluster.kubectl('patch', 'deployment/web', '--patch', patch);
    return () => undo(operator);
  };
}

const container = (fields: object): Inject =>
  patched({ spec: { containers: [{ name: 'app', ...fields }] } });

/** Deletes objects that a new pod needs. */
function deleted(...names: readonly string[]): Inject {
  return async (operator) => {
    const { cluster } = operator;
    const saved = await cluster.kubectl('get', ...names, '--output=yaml');
    await cluster.kubectl('delete', ...names);
    await replaceWeb(operator);
    return () => cluster.apply(saved.replaceAll(/^ *(?:resourceVersion|uid): .*\n/gm, ''));
  };
}

/** A setting of the namespace that keeps the next pod from being created. */
function forbidden(set: string, unset: string, application: string): Inject {
  return async (operator) => {
    const change = (line: string) =>
      kubectl(operator, line.replace('{}', operator.cluster.namespace));
    await change(set);
    await kubectl(operator, `delete pod -l app=${application} --wait=false`);
    return () => change(unset);
  };
}

function scaled(name: string, replicas: number, killed?: string): Inject {
  return async (operator) => {
    // First, because the scaling would give them minutes to stop.
    if (killed !== undefined) await kill(operator, killed);
    await kubectl(operator, `scale statefulset ${name} --replicas=${replicas}`);
    return async (finding) => {
      if (killed !== undefined) await kubectl(operator, `wait --for=delete pods ${killed}`);
      await operator.follow(finding, SCALE);
      if (replicas === 0) await operator.follow(await operator.failure(/is sealed/), RECOVER);
    };
  };
}

const ENFORCE = 'label namespace {} --overwrite pod-security.kubernetes.io/enforce';

/** By their names on the command line. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  probe: { found: /statuscode: 503/, next: /describe/, inject: misbehaves('probe', /503/) },
  crash: { found: /exited with code 7/, next: /logs/, inject: misbehaves('crash', /is corrupt/) },
  memory: { found: /OOMKilled/, next: /memory limit/, inject: misbehaves('memory') },
  image: { found: /ImagePull/, next: /registry/, inject: container({ image: MISSING_IMAGE }) },
  command: {
    found: /\/missing.*no such file/,
    next: /command/,
    inject: container({ command: ['/missing'] }),
  },
  cpu: {
    found: /Insufficient cpu/,
    next: /add or uncordon a node/,
    inject: container({ resources: { requests: { cpu: '999' } } }),
  },
  'runtime-class': {
    found: /RuntimeClass "missing" not found/,
    next: /missing object/,
    inject: patched({ spec: { runtimeClassName: 'missing' } }),
  },
  secret: { found: /"token" not found/, next: /create the/, inject: deleted('secret/token') },
  'config-map': {
    found: /configmap "settings" not found/,
    next: /create the/,
    inject: deleted('configmap/settings'),
  },
  account: {
    found: /serviceaccount "web" not found/,
    next: /missing object/,
    inject: deleted('serviceaccount/web'),
  },
  quota: {
    found: /quota: full/,
    next: /fix the quota/,
    inject: forbidden('create quota full --hard=pods=1', 'delete quota full', 'web'),
  },
  'pod-security': {
    found: /violates PodSecurity/,
    next: /policy/,
    inject: forbidden(`${ENFORCE}=restricted`, `${ENFORCE}=privileged`, 'db'),
  },
  services: {
    found: /web: .*CLIENT_UNREACHABLE/,
    next: /Services/,
    inject: deleted('service/witan', 'service/witan-all'),
  },
  ordinal: { found: /only the ordinals 0 to 0/, next: SCALE, inject: scaled('db', 2) },
  initdata: {
    found: /web has initdata that cannot be read/,
    next: /witan deploy/,
    async inject(operator) {
      const key = INITDATA_ANNOTATION.replaceAll('.', '\\.');
      const path = `.spec.template.metadata.annotations.${key}`;
      const packed = await kubectl(operator, `get deployment/web --output=jsonpath={${path}}`);
      const edited = `${gunzipSync(Buffer.from(packed, 'base64')).toString()}# edited\n`;
      const annotations = { [INITDATA_ANNOTATION]: gzipSync(edited).toString('base64') };
      await patched({ metadata: { annotations } })(operator);
      return () => operator.deploy();
    },
  },
  unprotected: {
    found: /web runs without Witan/,
    next: /witan deploy/,
    async inject(operator) {
      await kubectl(operator, 'annotate deployment/web witan.dev/allow-unprotected=true');
      await patched({ spec: { runtimeClassName: null, initContainers: null } })(operator);
      return async () => {
        await operator.deploy();
        const exempt = operator.problems.find(({ check }) => check === 'admission');
        await operator.follow(exempt ?? assert.fail('no exemption'), /kubectl annotate .*/);
      };
    },
  },
  retired: {
    found: /web of generation \d+, retired/,
    next: ROLLBACK,
    async inject(operator) {
      const said = await operator.deploy('2');
      await undo(operator);
      return async (finding) => {
        await operator.follow(finding, ROLLBACK);
        assert.ok(said.trimEnd().split('\n').length <= SCREEN_LINES, said);
      };
    },
  },
  'replica-image': {
    found: /pod witan-2 .*ImagePull/,
    next: /registry/,
    async inject(operator) {
      await kubectl(operator, `set image pod/witan-2 coordinator=${MISSING_IMAGE}`);
      return () => kill(operator, 'witan-2');
    },
  },
  'scaled-down': { found: /scaled down to 2/, next: SCALE, inject: scaled('witan', 2, 'witan-2') },
  'no-quorum': {
    found: /scaled down to 1/,
    next: SCALE,
    inject: scaled('witan', 1, 'witan-1 witan-2'),
  },
  stopped: {
    found: /scaled down to 0/,
    next: SCALE,
    inject: scaled('witan', 0, 'witan-0 witan-1 witan-2'),
  },
  sealed: {
    found: /is sealed/,
    next: RECOVER,
    async inject(operator) {
      await kill(operator, `-l ${COORDINATORS}`);
      return (finding) => operator.follow(finding, RECOVER);
    },
  },
  'state-lost': {
    found: /have lost their state/,
    next: RESTORE,
    async inject(operator) {
      await operator.run('witan backup save last.backup');
      await kill(operator, `-l ${COORDINATORS}`);
      await kubectl(operator, 'scale statefulset witan --replicas=0');
      await kubectl(operator, 'delete pvc data-witan-0 data-witan-1 data-witan-2');
      await kubectl(operator, 'scale statefulset witan --replicas=3');
      return async (finding) => {
        await assert.rejects(operator.follow(finding, RESTORE, 'last.backup'), /LOSS_NOT_ACCEPTED/);
        await operator.follow(finding, RESTORE, 'last.backup --accept-loss');
      };
    },
  },
  'held-value': {
    found: /SECRET_NOT_SET/,
    next: /witan secret set/,
    async inject(operator) {
      await operator.run(`witan secret delete ${operator.cluster.namespace}/login/password`);
      await replaceWeb(operator);
      return () => {
        const lacking = operator.problems.find(({ check }) => check === 'secrets');
        return operator.follow(lacking ?? assert.fail('no name'), SET_SECRET, 'password.txt');
      };
    },
  },
  node: {
    found: /pod witan-2 .*NodeNotReady/,
    next: /restart the pod’s node/,
    async inject({ cluster }, power) {
      if (power === undefined) return undefined;
      const node = await cluster.nodeOf('witan-2');
      await runTemplate(power.stop, node);
      return () => runTemplate(power.start, node);
    },
  },
};
