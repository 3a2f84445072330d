/** Containers with hidden output run through the launcher, with the command they had before. */
import type { ImageConfiguration } from '@witan/oci';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { IMAGE, pod, transform } from '../support/deployments.ts';
import { guestsOf } from '../support/guest.ts';

const LAUNCHER = '/witan/.discard-output';
const MAIN = '/witan/.check-hosts-discard-output';
const SHOWN = "  annotations: {witan.dev/logs: app, witan.dev/check-hosts: 'false'}\n";
const PROBES = `    command: [serve]
    livenessProbe: {exec: {command: [check, live]}}
    readinessProbe: {tcpSocket: {port: 80}}
    lifecycle:
      postStart:
        exec:
          command:
          - migrate
`;

interface Pod {
  readonly spec: Record<'initContainers' | 'containers', readonly Record<string, unknown>[]>;
}

function generate(yaml: string, entrypoint: readonly string[] = ['/app']): string {
  const image: ImageConfiguration = {
    entrypoint,
    command: [],
    environment: [],
    workingDirectory: '/',
    user: { uid: 0, gid: 0, groups: [] },
    volumes: [],
  };
  return transform(yaml, { images: new Map([[IMAGE, image]]) }).yaml;
}

const appIn = (yaml: string): unknown => (parse(yaml) as Pod).spec.containers[0];

describe('a container with hidden output', () => {
  it.each([
    ['ENTRYPOINT and CMD', '', { Entrypoint: ['/app'], Cmd: ['serve'] }],
    ['a cleared ENTRYPOINT', '', { Entrypoint: [''], Cmd: ['app', 'serve'] }],
    ['args and a cleared ENTRYPOINT', '    args: [other]\n', { Entrypoint: [''] }],
    ['CMD alone', '', { Cmd: ['app', 'serve'] }],
    ['args over CMD', '    args: [other]\n', { Entrypoint: ['/app'], Cmd: ['serve'] }],
    ['args without ENTRYPOINT', '    args: [other]\n', { Cmd: ['serve'] }],
    ['a command', '    command: [own, $(A), $$]\n', { Entrypoint: ['/app'], Cmd: ['serve'] }],
    ['dollar signs in the image', '', { Cmd: ['sh', '-c', 'echo $(A) $$ $$(A) $A $'] }],
  ])('runs the same program as with shown output: %s', async (_what, more, image) => {
    const argumentsOf = async (metadata: string): Promise<readonly unknown[]> => {
      const yaml = pod(`    env: [{name: A, value: b}]\n${more}`, metadata);
      const [guest] = await guestsOf(yaml, { [IMAGE]: image });
      return guest?.policy.containers['app']?.arguments ?? [];
    };
    const [launcher, , ...rest] = await argumentsOf('');
    expect(launcher).toBe(MAIN);
    expect(rest).toEqual(await argumentsOf(SHOWN));
  });

  it('runs exec probes and hooks through the launcher too, once', () => {
    const yaml = generate(pod(PROBES));
    expect(appIn(yaml)).toMatchObject({
      command: [MAIN, '--', 'serve'],
      livenessProbe: { exec: { command: [LAUNCHER, '--', 'check', 'live'] } },
      lifecycle: { postStart: { exec: { command: [LAUNCHER, '--', 'migrate'] } } },
    });
    expect(generate(yaml)).toBe(yaml);
  });

  it('makes the initializer write the launcher', () => {
    expect(generate(pod())).toContain('WITAN_LAUNCHER');
    expect(generate(pod('', SHOWN))).not.toContain('WITAN_LAUNCHER');
  });

  it("follows the image's entrypoint when earlier output is generated again", () => {
    const command = [MAIN, '--from-image', '/new'];
    expect(appIn(generate(generate(pod()), ['/new']))).toMatchObject({ command });
  });

  it('loses the launcher when its output is shown, or the pod has no policy', () => {
    const shown = (yaml: string): string =>
      yaml.replace(
        /^( +)io\.katacontainers/m,
        '$1witan.dev/logs: app\n$1witan.dev/check-hosts: "false"\n$&',
      );
    expect(appIn(generate(shown(generate(pod()))))).toMatchObject({ command: [] });
    expect(generate(shown(generate(pod(PROBES))))).not.toContain('discard-output');
    expect(transform(generate(pod(PROBES))).yaml).not.toContain('discard-output');
  });

  it('is refused if neither pod nor image has a command', () => {
    expect(() => generate(pod(), [])).toThrow(
      expect.objectContaining({ code: 'KUBERNETES_FIELD_INVALID' }),
    );
  });
});
