/** A name that does not exist is refused with the nearest ones, and never answered as if empty. */
import { describe, expect, it } from 'vitest';
import { nearestNames } from '../src/unknown-name.ts';
import { useClusterDesk } from './support/cluster-desk.ts';

const test = useClusterDesk();

describe('the nearest names', () => {
  it.each([
    ['databse', ['database']],
    ['Database', ['database']],
    ['data', ['database']],
    ['witna-0', ['witan-0', 'witan-1']],
    ['xyz', []],
    ['a', []],
    ['x'.repeat(100_000), []],
  ])('to %.20s are %j', (found, nearest) => {
    expect(nearestNames(found, ['database', 'witan-0', 'witan-1', 'orders'])).toEqual(nearest);
  });
});

describe('a misspelt name', () => {
  it('of a secret is no clean audit', async () => {
    await test.set();
    const argv = ['audit', 'secret', 'databse', ...test.endpoints()];
    const said = await test.desk.witan(argv);
    expect(said.code, said.stderr).toBe(2);
    expect(said.stdout).toBe('');
    expect(said.stderr).toContain('CLI_SECRET_UNKNOWN');
    expect(said.stderr).toContain('Did you mean database?');
    const json = await test.desk.witan([...argv, '--json']);
    const { error } = JSON.parse(json.stdout) as { readonly error: unknown };
    expect(error).toMatchObject({ code: 'CLI_SECRET_UNKNOWN', nearest: ['database'] });
  });

  it('of a verified cluster names the cluster that is meant', async () => {
    await test.set();
    const id = test.fixture.cluster.clusterId;
    const near = `${id.slice(0, -1)}${id.endsWith('0') ? '1' : '0'}`;
    for (const given of [near, id.slice(0, 12)]) {
      const said = await test.desk.witan(['status', '--cluster', given, ...test.endpoints()]);
      expect(said.code, said.stderr).toBe(2);
      expect(said.stderr).toContain(`Did you mean ${id}?`);
    }
  });

  it('of a command or option is refused too', async () => {
    for (const argv of [['statsu'], ['audit', 'secrt'], ['status', '--endpiont', 'a:1']]) {
      const said = await test.desk.witan(argv);
      expect(said.code, said.stderr).toBe(2);
      expect(said.stderr).toContain('Did you mean');
    }
  });
});

it('prints its version as users ask for it', async () => {
  const printed = (await test.desk.witan(['version'])).stdout;
  for (const option of ['--version', '-V']) {
    expect(await test.desk.witan([option])).toMatchObject({ code: 0, stdout: printed });
  }
});
