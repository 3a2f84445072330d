/** How `witan helm` reads Helm's command lines, and which of them it leaves to Helm. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { isOn, parseArguments } from '../../src/commands/helm/arguments.ts';
import { refuseHelmCredentials } from '../../src/commands/helm/arguments.ts';
import { secondsIn } from '../../src/duration.ts';
import { byRelease } from '../../src/commands/helm/releases.ts';
import { assignmentsIn } from '../../src/commands/helm/value-files.ts';
import { parse } from '../../src/program.ts';

/** @returns Helm's command line, Witan's parsed one, or the error */
function route(line: string, env: Readonly<Record<string, string>> = {}): unknown {
  const errors: string[] = [];
  const stderr = (text: string): number => errors.push(text);
  const result = parse(['helm', ...line.split(' ')], { stdout: stderr, stderr, env });
  if (typeof result === 'number') return errors.join('');
  if ('forHelm' in result) return result.forHelm.join(' ');
  return {
    verb: result.parsed.name(),
    rest: result.parsed.args.join(' '),
    ...result.parsed.opts(),
  };
}

describe('routing', () => {
  it.each([
    'version --short',
    '--kube-context upgrade dependency build chart',
    'ls --all --selector a=b -n shop -o json',
    'lint chart --strict',
    'package chart --key alice',
    'diff upgrade shop chart --context 3',
    'secrets decrypt values.yaml',
    'repo add shop url --password --mesh',
  ])('passes on %s, without Witan’s options', (line) => {
    const env = { WITAN_HELM_OPTIONS: '--mesh' };
    expect(route(`--endpoint a:1 ${line} --owner-key=key --no-wait`, env)).toBe(line);
  });

  it.each([
    ['secrets upgrade shop chart', 'unknown command'],
    ['secrets --backend decrypt upgrade shop chart', 'unknown command'],
    ['--unknown list upgrade shop chart', 'after the command'],
    ['upgrad shop chart', 'Did you mean upgrade'],
    ['template shop chart --hold-secrets', 'would have no effect'],
  ])('refuses %s (I13)', (line, error) => {
    expect(route(line)).toContain(error);
  });

  it.each([
    ['-n list --debug delete shop', { verb: 'uninstall', namespace: 'list', rest: '--debug shop' }],
    ['--version list install a b', { verb: 'install', rest: '--version list a b' }],
    ['--kube-context=a --mesh upgrade list b', { verb: 'upgrade', kubeContext: 'a', mesh: true }],
  ])('finds the verb in %s', (line, expected) => {
    expect(route(line)).toMatchObject(expected);
  });

  it('gives each verb its options from the environment, below the command line', () => {
    const env = { WITAN_HELM_OPTIONS: String.raw` --mesh --strict --owner-key="C:\my keys\a"` };
    const ownerKey = [String.raw`C:\my keys\a`];
    const upgrade = route('upgrade a b --no-strict', env);
    expect(upgrade).toMatchObject({ mesh: true, strict: false, ownerKey });
    expect(route('un a', env)).toMatchObject({ rest: 'a', ownerKey });
  });

  it.each(['--hold-secret', '--owner-key', '--mesh=no', 'mesh', '--config "a', '--dry-run'])(
    'refuses %s in the environment',
    (WITAN_HELM_OPTIONS) => {
      expect(route('upgrade a b', { WITAN_HELM_OPTIONS })).toContain('error: WITAN_HELM_OPTIONS');
    },
  );

  it('does not start itself in place of Helm', () => {
    expect(route('list', { WITAN_RUNS_HELM: 'true' })).toContain('must be Helm');
  });
});

describe('arguments', () => {
  it('have the booleans of Helm', () => {
    const on = (value: string): boolean =>
      isOn(parseArguments([`--reset-values${value}`], 'upgrade'), '--reset-values');
    const values = ['', '=1', '=T', '=True', '=0', '=f', '=False', '=FALSE'];
    expect(values.filter(on)).toEqual(values.slice(0, 4));
    for (const wrong of ['=no', '=', '=none'])
      expect(() => on(wrong)).toThrow(expect.objectContaining({ code: 'CLI_USAGE' }));
  });

  it('may join short flags', () => {
    const flags = [{ name: '--install' }, { name: '--values', value: 'a' }];
    expect(parseArguments(['-if', 'a'], 'upgrade')).toEqual({ operands: [], flags });
  });

  it('have the durations of Helm', () => {
    const durations = ['0', '0s', '90', '1h2m3s', '.5m', '1500ms'];
    expect(durations.map((one) => secondsIn(one))).toEqual([0, 0, 90, 3723, 30, 2]);
    for (const wrong of ['', '-1s', '5x', '1m30'])
      expect(() => secondsIn(wrong)).toThrow(expect.objectContaining({ code: 'CLI_USAGE' }));
  });

  it('may name several releases to uninstall', () => {
    const split = (line: string, options = {}): readonly string[] =>
      byRelease({
        verb: 'uninstall',
        argv: line.split(' '),
        options: { shares: true, policy: true, ...options },
      }).map(({ argv }) => argv.join(' '));
    expect(split('a --cascade orphan b')).toEqual(['a --cascade=orphan', 'b --cascade=orphan']);
    expect(split('a B')).toEqual(['a B']);
    expect(() => split('a b', { application: 'a' })).toThrow(
      expect.objectContaining({ code: 'CLI_USAGE' }),
    );
  });

  it('lose no character when they are split into assignments', () => {
    const texts = fc.string({ unit: fc.constantFrom('a', '=', ',', '{', '}', '\\', '.', '\n') });
    fc.assert(
      fc.property(texts, (text) => {
        const parts = assignmentsIn(text).map(({ key, value, end }) => key + value + end);
        expect(parts.join('')).toBe(text);
      }),
      { numRuns: 2_000 },
    );
  });
});

it.each(['TOKEN', 'APISERVER', 'ASUSER', 'ASGROUPS', 'CAFILE', 'INSECURE_SKIP_TLS_VERIFY'])(
  'refuses HELM_KUBE%s, which kubectl ignores',
  (name) => {
    const harmless = { HELM_KUBECONTEXT: 'a', HELM_KUBEINSECURE_SKIP_TLS_VERIFY: 'false' };
    refuseHelmCredentials({ [`HELM_KUBE${name}`]: '', ...harmless });
    expect(() => refuseHelmCredentials({ [`HELM_KUBE${name}`]: 'true' })).toThrow(
      expect.objectContaining({ code: 'CLI_USAGE' }),
    );
  },
);
