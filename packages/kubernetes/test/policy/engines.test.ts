/** The tests notice rules that OPA evaluates and the guest's engine does not. */
import { describe, expect, it } from 'vitest';
import { RULES } from '../../src/policy/gen/rules.ts';
import { ATTACKED } from '../../testing/attacks/attacks.ts';
import { openInBoth, otherRules } from '../../testing/both-engines.ts';
import { lifeOf } from '../../testing/host.ts';
import { hasOpa } from '../../testing/opa.ts';
import { plainPolicy } from '../../testing/plain-policy.ts';
import { NO_CARGO } from '../../testing/regorus-build.ts';
import { evaluateInRegorus, HAS_REGORUS, type Evaluation } from '../../testing/regorus.ts';

function valueOf(rules: string): Evaluation {
  const policy = `package agent_policy\n${rules}\n`;
  return evaluateInRegorus({ policy, state: { a: 1 }, rule: 'x', input: {} });
}

describe('regorus', () => {
  it('cannot evaluate a comprehension in the head of a rule with a body', ({ skip }) => {
    skip(!HAS_REGORUS, NO_CARGO);
    expect(valueOf('x := [a | some a in [1]] if { true }')).toEqual({
      error: expect.stringContaining('statements not scheduled in query') as string,
    });
    expect(valueOf('x := b if { b := [a | some a in [1]] }')).toMatchObject({ value: [1] });
  });

  it('gets a negated lookup in `every` wrong, unless a function does it', ({ skip }) => {
    skip(!HAS_REGORUS, NO_CARGO);
    const direct = 'x if { every k in ["b"] { not data.pstate[k] } }';
    expect(valueOf(direct)).toMatchObject({ value: null });
    const called = 'has(k) if data.pstate[k]\nx if { every k in ["b"] { not has(k) } }';
    expect(valueOf(called)).toMatchObject({ value: true });
  });

  it('patches the state, and fails on a patch that does not apply', ({ skip }) => {
    skip(!HAS_REGORUS, NO_CARGO);
    const adding = (path: string): Evaluation =>
      valueOf(`x := {"allowed": true, "ops": [{"op": "add", "path": "${path}", "value": 2}]}`);
    expect(adding('/pstate/b')).toMatchObject({ state: { a: 1, b: 2 } });
    expect(adding('/pstate/missing/b')).toHaveProperty('error');
  });

  it("has Kata's built-in functions and line length, and no more", ({ skip }) => {
    skip(!HAS_REGORUS, NO_CARGO);
    expect(valueOf(`x := count("${'a'.repeat(65_000)}")`)).toMatchObject({ value: 65_000 });
    expect(valueOf(`x := count("${'a'.repeat(66_000)}")`)).toHaveProperty('error');
    expect(valueOf('x := hex.encode("a")')).toHaveProperty('error');
  });
});

describe('a disagreement of the engines fails a test', () => {
  it.for([
    [
      'a comprehension in a head',
      'array.concat(of_disks, of_later)',
      'array.concat([one | some one in of_disks], of_later)',
      /^CreateContainerRequest: OPA gives \{"allowed":true.*not scheduled in query/,
    ],
    [
      'a negated lookup in `every`',
      '{ not is_started(later) }',
      '{ not data.pstate.containers[later].started }',
      /^CreateContainerRequest: OPA gives \{"allowed":true.*regorus gives \{"allowed":false/,
    ],
  ] as const)('%s', async ([, from, to, message], { skip }) => {
    skip(!HAS_REGORUS, NO_CARGO);
    skip(!hasOpa(), 'opa is not installed');
    expect(RULES).toContain(from);
    const engine = openInBoth(await plainPolicy(ATTACKED), otherRules(RULES.replace(from, to)));
    expect(() => lifeOf(ATTACKED).map(({ kind, request }) => engine.allows(kind, request))).toThrow(
      message,
    );
  });
});
