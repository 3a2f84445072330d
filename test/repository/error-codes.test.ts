import { describe, expect, it } from 'vitest';
import { checkErrors, errorsPage, invariantCount } from '../../scripts/gates/error-codes.ts';
import { rendered, tree } from './fixture.ts';

const tables = `/** Errors. */
const ERRORS = { A_ONE: 'one; retry', A_TWO: 'two' } as const;
const OTHER_ERRORS = { A_THREE: 'three' } as const;
`;
const invariants = Array.from(
  { length: invariantCount },
  (_, i) => `it('holds (I${i + 1})', () => {});`,
);
const tests = `${invariants.join('\n')}\nexpect(codes).toEqual(['A_ONE', 'A_TWO', 'A_THREE']);\n`;

function repository(changes: Readonly<Record<string, string>>): string {
  const files = {
    'packages/a/package.json': '{}',
    'packages/a/src/errors.ts': tables,
    'packages/a/test/a.test.ts': tests,
    ...changes,
  };
  return tree({ 'docs/reference/errors.md': errorsPage(tree(files)), ...files });
}

function findings(changes: Readonly<Record<string, string>>): string {
  return rendered(checkErrors(repository(changes))).join('\n');
}

describe('the gate of error codes', () => {
  it('accepts tables, page and tests that agree', () => {
    const report = checkErrors(repository({}));
    expect(report).toMatchObject({ checkedCount: 3, findings: [] });
  });

  it('lists message and next step on the page', () => {
    expect(errorsPage(repository({}))).toContain('| `A_ONE` | one | retry |');
  });

  it('refuses a misspelled code, and a text that is empty or computed', () => {
    const source = "const ERRORS = { A_ONE: ' ', A_TWO: text(), aThree: 'three' } as const;";
    const text = findings({ 'packages/a/src/errors.ts': source });
    expect(text).toContain('A_ONE needs one string literal');
    expect(text).toContain('A_TWO needs one string literal');
    expect(text).toContain('aThree is not in upper snake case');
  });

  it('refuses a page that is not what would be made today', () => {
    expect(findings({ 'docs/reference/errors.md': '# Error codes\n' })).toContain(
      'run npm run generate',
    );
  });

  it('refuses a code in two packages', () => {
    const text = findings({
      'packages/b/package.json': '{}',
      'packages/b/src/errors.ts': "const ERRORS = { A_ONE: 'one' } as const;",
    });
    expect(text).toContain('a has A_ONE too');
  });

  it('refuses a code and an invariant that no test names', () => {
    const without = tests.replace(/.*\(I7\).*\n/, '').replace("'A_TWO', ", '');
    const text = findings({ 'packages/a/test/a.test.ts': without });
    expect(text).toContain('no test produces or names A_TWO');
    expect(text).toContain('no test name cites invariant I7');
    expect(text).not.toContain('I1');
  });

  it('does not take a longer code for a shorter one', () => {
    const longer = tests.replace("'A_TWO'", "'A_TWO_MORE'");
    expect(findings({ 'packages/a/test/a.test.ts': longer })).toContain('names A_TWO');
  });
});
