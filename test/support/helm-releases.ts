/** `witan helm` with real Helm and kubectl, a real Coordinator, and an API server without nodes. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { run } from '@witan/cli';
import { demandDescribed } from '@witan/cli/testing';
import { ApiServer } from '../../packages/kubernetes/test/support/api-server.ts';

/** The result of a command. */
export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The Coordinators, and the key of their owner. */
interface Deployment {
  readonly cluster: { readonly endpoints: readonly string[] };
  readonly ownerKeyFile: string;
}

/** A revision as Helm stores it. */
export interface StoredRelease {
  readonly info: { readonly status: string };
  readonly chart: object;
  readonly manifest: string;
}

/** The only image, which no registry has. */
export const IMAGE: string = `registry.invalid/app@sha256:${'1'.repeat(64)}`;
/** Nothing has to wait for a CronJob. Like many public charts, it reads its Secret back. */
const TEMPLATE = `
{{- $old := (lookup "v1" "Secret" .Release.Namespace .Release.Name).data | default dict }}
{{- $password := .Values.password | b64enc | default $old.password }}
{{- if and .Release.IsUpgrade (not $password) }}{{ fail "pass the current password" }}{{ end }}
{{- $notes := (lookup "v1" "ConfigMap" .Release.Namespace "notes").data | default dict }}
apiVersion: v1
kind: Secret
metadata: { name: {{ .Release.Name }} }
data: { password: {{ $password | default (randAlphaNum 16 | b64enc) }} }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: {{ .Release.Name }} }
spec:
  schedule: '@daily'
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: app
              image: ${IMAGE}
              command: [/app, {{ $notes.greeting | default .Values.greeting }}]
              volumeMounts: [{ name: login, mountPath: /login }]
          volumes: [{ name: login, secret: { secretName: {{ .Release.Name }} } }]
{{- if .Values.failing }}
---
apiVersion: v1
kind: ConfigMap
metadata: { name: Not_Valid, annotations: { helm.sh/hook: 'post-install,post-upgrade' } }
{{- end }}
`;
const AUDIT = {
  apiVersion: 'audit.k8s.io/v1',
  kind: 'Policy',
  omitStages: ['RequestReceived'],
  rules: [{ level: 'Request', users: ['test'] }],
};

export class HelmReleases {
  readonly server: ApiServer = new ApiServer();
  readonly #deployment: () => Deployment;

  constructor(deployment: () => Deployment) {
    this.#deployment = deployment;
  }

  async start(): Promise<void> {
    this.write('chart/Chart.yaml', { apiVersion: 'v2', name: 'shop', version: '1.0.0' });
    this.write('chart/values.yaml', { greeting: 'hello', password: '' });
    this.write('chart/templates/all.yaml', TEMPLATE);
    this.write('images.json', { [IMAGE]: { Entrypoint: ['/app'] } });
    const policy = this.write('audit.json', AUDIT);
    await this.server.start({ 'audit-policy-file': policy, 'audit-log-path': 'audit.log' });
  }

  path(name: string): string {
    return join(this.server.directory, name);
  }

  /** @returns the path */
  write(name: string, content: string | object): string {
    mkdirSync(dirname(this.path(name)), { recursive: true });
    writeFileSync(this.path(name), typeof content === 'string' ? content : JSON.stringify(content));
    return this.path(name);
  }

  /** Runs a command that must succeed. */
  kubectl(line: string, input?: object): string {
    const { status, stdout, stderr } = this.server.run(
      'kubectl',
      line.split(' '),
      JSON.stringify(input),
    );
    assert.equal(status, 0, stderr);
    return stdout;
  }

  /** Runs `witan` in this process, on a machine that starts with nothing but the owner's key. */
  async witan(
    argv: readonly string[],
    env: Readonly<Record<string, string>> = {},
  ): Promise<CommandResult> {
    const said = { stdout: '', stderr: '' };
    const code = await run({
      argv: [...argv, '--endpoint', this.#deployment().cluster.endpoints.join()],
      env: {
        PATH: process.env['PATH'],
        HOME: this.server.directory,
        KUBECONFIG: this.path('kubeconfig'),
        WITAN_CONFIG_HOME: this.path('config'),
        ...env,
      },
      stdout: (text) => {
        said.stdout += text;
      },
      stderr: (text) => {
        said.stderr += text;
      },
    });
    demandDescribed(said.stdout);
    return { code, ...said };
  }

  /** The options with which `generate` needs no registry. */
  imageOptions(): readonly string[] {
    const files = ['--image-configurations', this.path('images.json')];
    return [
      ...files,
      '--lock',
      this.path('witan.lock'),
      '--initializer-image',
      IMAGE,
      '--no-policy',
    ];
  }

  /** `witan helm`, with the test's chart and the owner's key. */
  helm(line: string, env?: Readonly<Record<string, string>>): Promise<CommandResult> {
    const [verb = '', ...rest] = line.split(' ');
    const ofChart = [this.path('chart'), ...this.imageOptions()];
    const key = line.includes('--owner-key') ? [] : [this.#deployment().ownerKeyFile];
    const more = [
      ...(['install', 'upgrade'].includes(verb) ? ofChart : []),
      ...key.flatMap((path) => ['--owner-key', path]),
    ];
    return this.witan(['helm', verb, ...rest, ...more], env);
  }

  /** The status of each revision. */
  history(release: string): readonly string[] {
    const selector = `--selector=owner=helm,name=${release}`;
    const statuses = this.kubectl(`get secrets ${selector} -o=jsonpath={..labels.status}`);
    return statuses.split(' ').filter(Boolean);
  }

  /** The argument of the release's container, which is the value `greeting`. */
  greeting(release: string): string {
    return this.kubectl(`get cronjob/${release} -o=jsonpath={..containers[0].command[-1]}`);
  }

  stored(release: string, revision: number): StoredRelease {
    const name = `sh.helm.release.v1.${release}.v${revision}`;
    const data = this.kubectl(`get secret/${name} -o=jsonpath={.data.release}`);
    return JSON.parse(unpack(data)) as StoredRelease;
  }

  /** Changes a revision in Helm's storage, as the host can. */
  edit(release: string, revision: number, changes: Partial<StoredRelease>): void {
    const next = { ...this.stored(release, revision), ...changes };
    const stringData = { release: gzipSync(JSON.stringify(next)).toString('base64') };
    const patch = { metadata: { labels: { status: next.info.status } }, stringData };
    const name = `sh.helm.release.v1.${release}.v${revision}`;
    this.kubectl(`patch secret/${name} --patch-file=${this.write('patch.json', patch)}`);
  }

  /** Every request that the API server has received, with base64 and Helm's releases decoded. */
  seenByHost(): string {
    const log = readFileSync(this.path('audit.log'), 'utf8');
    const releases = (log.match(/SDRzSU[\w+/=]+/g) ?? []).map(unpack);
    const decode = (text: string): string =>
      (text.match(/[\w+/]{12,}/g) ?? []).map((one) => Buffer.from(one, 'base64')).join('\n');
    const text = [log, ...releases].join('\n');
    return [text, decode(text), decode(decode(text))].join('\n');
  }
}

function unpack(data: string): string {
  return gunzipSync(Buffer.from(atob(data), 'base64')).toString();
}
