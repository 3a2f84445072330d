/** `witan helm uninstall` takes several releases, and removes one after another. */
import { wrongOption } from '../../errors.ts';
import { parseArguments, wordsOf } from './arguments.ts';
import { isReleaseName, type Invocation } from './release.ts';

/** One command line for each release. @throws CliError CLI_USAGE */
export function byRelease(invocation: Invocation): readonly Invocation[] {
  const { operands, flags } = parseArguments(invocation.argv, invocation.verb);
  // The verb refuses a wrong name, before any release is removed.
  if (operands.length < 2 || !operands.every(isReleaseName)) return [invocation];
  if (invocation.options.application !== undefined) {
    const found = `${operands.length} releases`;
    throw wrongOption({ option: '--application', expected: 'one release', found });
  }
  return operands.map((release) => ({ ...invocation, argv: [release, ...wordsOf(flags)] }));
}
