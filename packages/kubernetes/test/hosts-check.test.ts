/** The host cannot redefine `localhost` in a pod outside the mesh. */
import { describe, expect, it } from 'vitest';
import { isLocalhostFixed } from '../src/index.ts';
import { lifeOf, type Asked } from '../testing/host.ts';
import { IMAGE, pod } from './support/deployments.ts';
import { guestsOf, refusalsOf, type Guest } from './support/guest.ts';

const SHOWN = '  annotations: {witan.dev/logs: app}\n';

async function guestOf(yaml: string): Promise<Guest> {
  const [guest] = await guestsOf(yaml, { [IMAGE]: { Cmd: ['/app'] } });
  if (guest === undefined) throw new Error('no pod');
  return guest;
}

describe.each([
  ['hidden', await guestOf(pod())],
  ['shown', await guestOf(pod('', SHOWN))],
])('a container with %s output', (_what, guest) => {
  const life = lifeOf(guest.hosted);
  const at = life.findIndex((one) => one.kind === 'CreateContainerRequest' && one.about === 'app');
  const creation = life[at] as Asked;

  it('starts through the check, without a hostPath', () => {
    expect(isLocalhostFixed(guest.policy, 'app')).toBe(true);
    expect(refusalsOf(guest)).toEqual([]);
    expect(guest.policy.containers['app']?.mounts).not.toHaveProperty(['/etc/hosts']);
  });

  it.each([['/app'], ['/witan/.discard-output', '--from-image', '/app']])(
    'is not created with the command %s',
    (...Args) => {
      const changed = structuredClone(creation);
      Object.assign((changed.request as { OCI: { Process: object } }).OCI.Process, { Args });
      expect(refusalsOf(guest, [...life.slice(0, at), changed])).toEqual([
        'CreateContainerRequest app: arguments',
      ]);
    },
  );

  it('keeps the file that was checked', () => {
    const copy = life
      .slice(0, at)
      .findLast(({ request }) => JSON.stringify(request).includes('-hosts"')) as Asked;
    expect(refusalsOf(guest, [...life.slice(0, at + 1), copy])).toEqual([
      expect.stringContaining('CopyFileRequest'),
    ]);
  });
});

it.each([
  ['the annotation', pod('', "  annotations: {witan.dev/check-hosts: 'false'}\n")],
  ['an alias', `${pod()}  hostAliases: [{ip: 127.0.0.1, hostnames: [a.localhost]}]\n`],
  ['a hostname', `${pod()}  hostname: localhost-test\n`],
  [
    'its own file',
    pod('    volumeMounts: [{name: own, mountPath: /etc/hosts, subPath: hosts}]\n') +
      '  volumes: [{name: own, configMap: {name: own}}]\n',
  ],
])('a pod with %s runs without the check, and is not called protected (I13)', async (_, yaml) => {
  const { policy } = await guestOf(yaml);
  expect(policy.containers['app']?.arguments[0]).toBe('/witan/.discard-output');
  expect(isLocalhostFixed(policy, 'app')).toBe(false);
});
