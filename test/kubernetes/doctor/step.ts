/**
 * Breaks a running installation in one way at a time. `witan doctor` must fail and name the cause,
 * and pass again after the repair. The times are reported, and are not a condition.
 */
import assert from 'node:assert/strict';
import { describeError } from '@witan/core';
import type { NodePower, Owner } from '@witan/suite';
import type { KubernetesFixture } from '../fixture.ts';
import { inOtherNamespace } from '../other-namespace.ts';
import { FAULTS, type Fault } from './faults.ts';
import { Operator } from './operator.ts';

const secondsSince = (ms: number): string => `${((performance.now() - ms) / 1000).toFixed(1)} s`;
const say = (line: string): void => void process.stdout.write(`  ${line}\n`);

/** @throws Error after all faults were tried, or as soon as the installation stays broken */
export async function checkDoctor(
  fixture: KubernetesFixture,
  names: readonly string[],
  power: NodePower | undefined,
): Promise<void> {
  const failed: string[] = [];
  const tryAll = async (owner: Owner): Promise<void> => {
    const operator = new Operator(owner);
    await operator.install();
    await operator.healthy();
    for (const [name, fault] of Object.entries(FAULTS).filter(([one]) => names.includes(one))) {
      try {
        say(`${name}: ${await tryFault(operator, fault, power)}`);
      } catch (error) {
        failed.push(name);
        say(`${name}: FAILED: ${describeError(error)}`);
        for (const { state, found, next } of operator.problems) say(`  ${state} ${found}; ${next}`);
        await reset(operator);
      }
    }
  };
  await inOtherNamespace(fixture, 'doctor', tryAll, 'privileged');
  assert.deepEqual(failed, []);
}

async function tryFault(operator: Operator, fault: Fault, power?: NodePower): Promise<string> {
  const repair = await fault.inject(operator, power);
  if (repair === undefined) return 'SKIPPED: needs --stop-node and --start-node';
  const brokenMs = performance.now();
  const finding = await operator.failure(fault.found).catch(async (error: unknown) => {
    // Most repairs need no command from doctor.
    await repair({ check: '', state: 'failed', found: '', next: '' }).catch(() => undefined);
    throw error;
  });
  const named = secondsSince(brokenMs);
  const namedMs = performance.now();
  await repair(finding);
  await operator.healthy();
  assert.match(finding.next, fault.next);
  return `named in ${named}, repaired in ${secondsSince(namedMs)}\n    ${finding.found}`;
}

/** Lets the next fault start from a healthy installation. */
async function reset(operator: Operator): Promise<void> {
  const { cluster } = operator;
  await cluster.kubectl('scale', 'statefulset/witan', '--replicas=3');
  await cluster.kubectl('scale', 'statefulset/db', '--replicas=1');
  await cluster.kubectl('delete', 'deployment/web');
  await operator.deploy();
  await operator.healthy();
}
