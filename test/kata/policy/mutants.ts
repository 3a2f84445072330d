/** Sends every mutant that the policy allows to the real agent, and compares the effect. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeInitdata } from '@witan/manifest';
import { openPolicy } from '../../../packages/kubernetes/src/policy/engine.ts';
import { policyRego } from '../../../packages/kubernetes/src/policy/rego.ts';
import { unexpectedIn } from '../../../packages/kubernetes/testing/agent-differences.ts';
import * as trials from '../../../packages/kubernetes/testing/agent-trials.ts';
import { isRefusal } from '../agent.ts';
import type { Guest } from '../guest.ts';
import { step, type Rig } from '../rig.ts';
import { runTrial, startTried, type Result } from './tried-guest.ts';

/** A guest has one sandbox, and the agent mounts each volume only once. */
const NEEDS_NEW_GUEST = /^CreateSandbox| of the sandbox | storages/;

function outcomeOf(original: Result, { observation, failure }: Result): readonly string[] {
  const compared = failure === undefined ? [...original.observation.keys()] : ['loopback'];
  const differing = compared.filter(
    (key) => observation.get(key) !== original.observation.get(key),
  );
  if (failure !== undefined) return ['error', ...differing];
  return differing.length === 0 ? ['same'] : differing;
}

/** Runs the original requests, and then each trial. */
async function* outcomesOf(
  rig: Rig,
  initdata: Uint8Array,
  stage: trials.Stage,
  all: readonly trials.Trial[],
): AsyncGenerator<readonly [string, readonly string[]]> {
  let guest: Guest = await startTried(rig, initdata, stage.setUp);
  try {
    const original = await runTrial(rig, guest, stage.requests);
    assert.equal(original.failure?.reply.message, undefined);
    // An agent that has crashed would make every later mutant look harmless.
    const isIntact = async (): Promise<boolean> =>
      outcomeOf(original, await runTrial(rig, guest, stage.requests)).includes('same');
    let isSpoiled = false;
    for (const { name, requests, mutated } of all) {
      if (isSpoiled || NEEDS_NEW_GUEST.test(name)) {
        await guest.stop();
        guest = await startTried(rig, initdata, stage.setUp);
      }
      const result = await runTrial(rig, guest, requests);
      const { failure } = result;
      assert.ok(failure?.asked !== mutated || !isRefusal(failure.reply), `only OPA allows ${name}`);
      isSpoiled = NEEDS_NEW_GUEST.test(name) || (failure !== undefined && !(await isIntact()));
      yield [name, outcomeOf(original, result)];
    }
  } finally {
    await guest.stop();
  }
}

/** With `--record DIR`, it writes a new agent-outcomes.json there. */
export async function policyMutants(rig: Rig): Promise<void> {
  const policy = await trials.triedPolicy();
  const initdata = writeInitdata({ 'policy.rego': policyRego(policy, 'pod') });
  const outcomes: Record<string, readonly string[]> = {};
  for (const [title, stage] of Object.entries(trials.stages())) {
    const all = [...trials.allowedTrials(openPolicy(policy), stage)];
    await step(`${title}: ${all.length} allowed mutants`, async () => {
      for await (const [name, outcome] of outcomesOf(rig, initdata, stage, all)) {
        outcomes[name] = [...new Set([...(outcomes[name] ?? []), ...outcome])].toSorted();
      }
    });
  }
  if (rig.record !== undefined) {
    mkdirSync(rig.record, { recursive: true });
    writeFileSync(join(rig.record, 'agent-outcomes.json'), JSON.stringify(outcomes));
  }
  assert.deepEqual(unexpectedIn(outcomes), []);
  if (rig.record !== undefined) return;
  const recorded: unknown = JSON.parse(readFileSync(trials.OUTCOMES_FILE, 'utf8'));
  assert.deepEqual(outcomes, recorded, 'agent-outcomes.json is outdated; use --record');
}
