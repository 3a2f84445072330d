/** Every mutant that the policy allows is of a class that was tried on Kata's real agent. */
import { readFileSync } from 'node:fs';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { openPolicy } from '../../src/policy/engine.ts';
import { RULES } from '../../src/policy/gen/rules.ts';
import { unexpectedIn } from '../../testing/agent-differences.ts';
import { allowedTrials, OUTCOMES_FILE, stages, triedPolicy } from '../../testing/agent-trials.ts';
import type { Outcomes } from '../../testing/agent-trials.ts';
import { compileRules, hasOpa } from '../../testing/opa.ts';

const RECORDED = JSON.parse(readFileSync(OUTCOMES_FILE, 'utf8')) as Outcomes;
const POLICY = await triedPolicy();
/** Of each class, the first mutant is tried, and one in so many of the others. */
const SAMPLE = 4;

/** The first allowed mutant of a class that the agent was not seen to handle. */
function firstUnknown(compiled?: Uint8Array, only = /^/): string | undefined {
  const draws = fc.sample(fc.noBias(fc.nat(SAMPLE - 1)), 4096);
  const seen = new Set<string>();
  const isWanted = (name: string): boolean => {
    if (name in RECORDED || !only.test(name)) return false;
    const isFirst = !seen.has(name);
    seen.add(name);
    return isFirst || !draws.pop();
  };
  for (const stage of Object.values(stages())) {
    const [trial] = allowedTrials(openPolicy(POLICY, compiled), stage, isWanted);
    if (trial !== undefined) return trial.name;
  }
  return undefined;
}

it('the agent treated each recorded class like the original, or as expected', () => {
  expect(unexpectedIn(RECORDED)).toEqual([]);
  const name = 'CreateContainerRequest OCI.Mounts.#.options reversed';
  expect(RECORDED[name]).toEqual(['same']);
  expect(unexpectedIn({ [name]: ['mounts', 'same'] })).toEqual([`${name}: mounts`]);
});

it('the policy allows no other class', { timeout: 120_000 }, () => {
  expect(firstUnknown()).toBeUndefined();
});

// The conditions of 0.2.0 in place of the current ones.
it.for<[string, string, string]>([
  [
    'Mounts.#.options sorted and joined',
    'sort(mount.options) == as_sent(split(allowed, " "))',
    'concat(" ", sort(mount.options)) == allowed',
  ],
  [
    'hwAddr forbidden with plus sign',
    'is_hardware_address(input.interface.hwAddr)',
    'not regex.match("^(0+:)+0+$$", input.interface.hwAddr)',
  ],
  [
    'name forbidden with NUL',
    'is_external_device(input.interface.name)',
    'input.interface.name != "lo"',
  ],
  [
    'CgroupsPath forbidden',
    'creation["cgroup"] := true if {',
    'creation["cgroup"] := true if regex.match("kubepods", input.OCI.Linux.CgroupsPath)\n$&',
  ],
  ['Env.# without value', 'entry != key', 'true'],
])('notices a rule that allows %s', { timeout: 120_000 }, ([name, from, to], { skip }) => {
  skip(!hasOpa(), 'opa is not installed');
  expect(RULES).toContain(from);
  const planted = compileRules(RULES.replace(from, to));
  expect(firstUnknown(planted, new RegExp(`${name}$`))).toContain(name);
});
