/**
 * The way to Coordinators whose runtime has no port-forward. None of Kata's runs here, so a kubectl
 * stands in front of the real one and says of the pods what it says of Kata's: another runtime
 * class, and port-forwards that end each connection. The pod that leads around them is real.
 */
import { chmodSync, mkdirSync } from 'node:fs';
import { delimiter } from 'node:path';
import { GRPC_PORT, SIMULATED_RUNTIME } from '@witan/kubernetes';
import { until } from '@witan/suite';
import type { KubernetesFixture } from '../fixture.ts';

const GONE_MS = 90_000;
/** Nothing listens there. */
const DEAD_PORT = 9;

const KUBECTL = `#!/bin/sh
PATH=\${PATH#*:}
case "$*" in
  *-forwarder-*) ;;
  port-forward*) set -- $(echo "$*" | sed 's/:${GRPC_PORT}$/:${DEAD_PORT}/') ;;
  get\\ pods*) kubectl "$@" | sed 's/|${SIMULATED_RUNTIME}|/|kata-qemu-snp|/'; exit ;;
esac
exec kubectl "$@"
`;

/** @throws Error where a command does not come through, or its pod stays */
export async function askThroughForwarder({ owner, cluster }: KubernetesFixture): Promise<void> {
  const { PATH = '' } = process.env;
  mkdirSync(owner.path('kata'), { recursive: true });
  chmodSync(owner.write('kata/kubectl', KUBECTL), 0o755);
  process.env['PATH'] = [owner.path('kata'), PATH].join(delimiter);
  try {
    const { code, stdout, stderr } = await owner.tryWitan(['status', '--endpoint', owner.endpoint]);
    const isThrough = stderr.includes(`Starting the pod ${cluster.namespace}/witan-forwarder-`);
    if (code !== 0 || !isThrough) throw new Error(`status ended with ${code}: ${stderr}${stdout}`);
  } finally {
    process.env['PATH'] = PATH;
  }
  const selector = 'app.kubernetes.io/name=witan-forwarder';
  await until('the removal of the forwarder', GONE_MS, async () => {
    const left = await cluster.kubectl('get', 'pods', '--selector', selector, '--output', 'name');
    return left.trim() === '' ? true : undefined;
  });
}
