/** A meshed pod on runtime-rs pulls its image through the firewall, and calls another pod. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '@witan/suite';
import { clusterOf, NATIVE_CLASS } from '../cluster.ts';
import { NODE_ADDRESS, step, type Rig } from '../rig.ts';
import { missingFor } from './classes.ts';
import { EMULATED_MS, recordMachine, withApplication, type Application } from './deployment.ts';

const CLASS = 'kata-qemu-tdx-runtime-rs';
/** The registry is outside the mesh. Only the guest's own image pulls may reach it. */
const CALLER = `trap exit TERM
while :; do
  registry=$(wget -qO- http://$0/v2/ || echo denied)
  echo "server: $(wget -qO- http://server/greeting), registry: $registry"
  echo "file: $(cat /etc/app.conf), variable: $TOKEN"
  sleep 10
done`;

function pod(name: string, runtimeClassName: string, container: object, annotations = {}): object {
  const metadata = { name, labels: { app: name }, annotations };
  const securityContext = { runAsUser: 0 };
  const volumes = [{ name: 'conf', configMap: { name: 'conf' } }];
  const spec = { runtimeClassName, securityContext, containers: [{ name, ...container }], volumes };
  return { apiVersion: 'v1', kind: 'Pod', metadata, spec };
}

function yamlWith(runtimeClass: string, callerImage: string, serverImage: string): string {
  const server = { image: serverImage, args: ['httpd', '-f', '-p', '8080', '-h', '/'] };
  const caller = {
    image: callerImage,
    args: ['sh', '-c', CALLER, `${NODE_ADDRESS}:5000`],
    env: [{ name: 'TOKEN', valueFrom: { secretKeyRef: { name: 'login', key: 'token' } } }],
    volumeMounts: [{ name: 'conf', subPath: 'app.conf', mountPath: '/etc/app.conf' }],
  };
  const spec = { selector: { app: 'server' }, ports: [{ port: 80, targetPort: 8080 }] };
  const objects = [
    { apiVersion: 'v1', kind: 'Service', metadata: { name: 'server' }, spec },
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: 'conf' },
      data: { 'app.conf': 'a=1' },
    },
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'login' },
      stringData: { token: 'measured' },
    },
    pod('server', NATIVE_CLASS, server),
    pod('caller', runtimeClass, caller, { 'witan.dev/calls': 'server:80', 'witan.dev/logs': '*' }),
  ];
  return objects.map((object) => JSON.stringify(object)).join('\n---\n');
}

export async function runtimeRsScenario(rig: Rig): Promise<string | void> {
  const missing = missingFor(rig, CLASS);
  if (missing !== undefined) return missing;
  const application = { namespace: 'runtime-rs', runtimeClass: CLASS } as const;
  await meshedCaller(rig, application, 'runtime-rs/meshed-caller');
}

/** Runs the caller in a virtual machine. @param recording its name for `--record`, if any */
export async function meshedCaller(
  rig: Rig,
  application: Omit<Application, 'yaml'>,
  recording?: string,
): Promise<void> {
  const { registry } = await clusterOf(rig);
  const content = readFileSync(join(rig.cache, 'vm/guest/usr/bin/busybox'));
  const busybox = { path: 'busybox', mode: 0o755, content };
  const greeting = randomUUID();
  const page = { path: 'greeting', mode: 0o644, content: Buffer.from(greeting) };
  const entry = { entrypoint: ['/busybox'] };
  const image = await registry.add('registry.example.com/vm/caller', [busybox], entry);
  const served = await registry.add('registry.example.com/vm/server', [busybox, page], entry);
  const yaml = yamlWith(application.runtimeClass, image, served);
  await withApplication(rig, { ...application, yaml }, async (owner, machines) => {
    await step(
      'the pod pulled its image after the initializer, and called the server',
      async () => {
        const read = async (): Promise<string | undefined> => {
          const log = await owner.cluster.kubectl('logs', 'caller', '-c', 'caller').catch(() => '');
          return log.includes(`server: ${greeting}, `) && log.includes('file: ') ? log : undefined;
        };
        const log = await until("the server's greeting", EMULATED_MS, read, 5_000);
        assert.ok(registry.pulls.includes(image), 'the guest asked the registry for the image');
        assert.match(log, /file: a=1, variable: measured/);
        assert.doesNotMatch(log, /registry: (?!denied)/);
      },
    );
    if (recording) await recordMachine(rig, owner, machines().at(-1), 'caller', recording);
  });
}
