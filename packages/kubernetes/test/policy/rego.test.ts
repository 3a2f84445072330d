/** Texts of users in the policy of their pod. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { PodPolicy } from '../../src/policy/document.ts';
import { readRequests } from '../../src/policy/explain.ts';
import { policyRego, readPolicyRego } from '../../src/policy/rego.ts';

const podWith = (text: string): PodPolicy => ({
  hostname: '^',
  sharesProcesses: false,
  fsGroups: [],
  sysctls: {},
  annotations: { text },
  copied: [],
  changing: [],
  containers: {},
});

describe('the text of a policy', () => {
  it('holds any text of a user as a text, and nothing that ends it', () => {
    fc.assert(
      fc.property(fc.string({ unit: 'binary', maxLength: 50 }), (text) => {
        const rego = policyRego(podWith(text), 'pod');
        expect(readPolicyRego(rego)).toEqual({ pod: podWith(text), isCurrent: true });
        expect(rego).not.toContain("'''");
      }),
      { seed: 7, numRuns: 300 },
    );
  });

  it.each([
    ['half a character', '\ud800'],
    ['a line that is too long for the guest', 'a'.repeat(66_000)],
  ])('cannot hold %s', (_what, text) => {
    expect(() => policyRego(podWith(text), 'pod')).toThrow(
      expect.objectContaining({ code: 'KUBERNETES_POLICY_IMPOSSIBLE' }),
    );
  });
});

describe('recorded requests', () => {
  const kind = 'StartContainerRequest';
  const request = { container_id: 'a' };

  it.each([
    ['one', JSON.stringify({ kind, request })],
    ['a list', JSON.stringify([{ kind, request }])],
    ["lines of the agent's log", `${JSON.stringify({ kind, request })},\n`.repeat(2)],
    ['lines', `${JSON.stringify({ kind, request })}\n`.repeat(2)],
  ])('are read as %s', (_what, text) => {
    expect(readRequests(text, 'r.json')[0]).toEqual({ kind, request });
  });

  it("leave out the lines of the agent's log that are not requests of the host", () => {
    const lines = [
      { kind: 'AllowRequestsFailingPolicy', request: {} },
      { kind, request },
      { kind, request: { allowed: true, ops: [] } },
    ];
    const log = lines.map((line) => `${JSON.stringify(line)}\n`).join('');
    expect(readRequests(log, 'policy.jsonl')).toEqual([{ kind, request }]);
  });

  it('are known by their fields', () => {
    const bare = { container_id: 'a', OCI: {} };
    expect(readRequests(JSON.stringify(bare), 'r.json')).toEqual([
      { kind: 'CreateContainerRequest', request: bare },
    ]);
  });

  it.each(['', '{}', '[]', '1', '{"other":1}', 'not JSON'])('are refused: %s', (text) => {
    expect(() => readRequests(text, 'r.json')).toThrow(
      expect.objectContaining({ code: 'KUBERNETES_FIELD_INVALID' }),
    );
  });
});
