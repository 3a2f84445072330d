/** `witan policy …`: describes a pod's guest policy and evaluates recorded requests against it. */
import {
  answersOf,
  describePolicy,
  findPolicies,
  readRequests,
  type Answer,
  type PodPolicy,
} from '@witan/kubernetes';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { readText } from '../../files.ts';
import { unknownName } from '../../unknown-name.ts';

/** Selects a pod in a file. */
export interface PolicyOptions {
  /** Beginning or end of the name, as `witan policy show` prints it. */
  readonly pod?: string;
}

/** Options of `witan policy check`. */
export interface CheckOptions extends PolicyOptions {
  /** The container that the requests refer to, if they do not start with its creation. */
  readonly container?: string;
}

interface NamedPolicy {
  readonly name: string;
  readonly pod: PodPolicy;
  readonly isCurrent: boolean;
}

/** @throws CliError CLI_POLICY_MISSING, CLI_FILE_UNREADABLE */
export async function policyShow(
  context: CommandContext,
  file: string,
  options: PolicyOptions,
): Promise<void> {
  const found = await policiesIn(file, options);
  for (const { name } of found.filter(({ isCurrent }) => !isCurrent)) {
    context.printer.note(`${name} has rules from another version, which may allow more.\n`);
  }
  const described = found.map(({ name, pod }) => ({ name, lines: describePolicy(pod) }));
  const text = described.map(({ name, lines }) => `${name}\n${lines.map(indented).join('')}`);
  const pods = found.map(({ name, pod, isCurrent }, index) => {
    const allows = described[index]?.lines ?? [];
    return {
      name,
      rules: isCurrent ? 'of this version' : 'of another version',
      allows,
      ...of(pod),
    };
  });
  context.printer.result<'PolicyShow'>({ ok: true, pods }, text.join('\n'));
}

function of({ changing, containers }: PodPolicy): {
  readonly changing: readonly string[];
  readonly containers: readonly string[];
} {
  return { changing, containers: Object.keys(containers) };
}

function indented(line: string): string {
  return `  ${line}\n`;
}

/** @throws CliError CLI_POLICY_REFUSES after the answers were printed */
export async function policyCheck(
  context: CommandContext,
  file: string,
  requestFile: string,
  options: CheckOptions,
): Promise<void> {
  const [found, ...others] = await policiesIn(file, options);
  if (found === undefined || others.length > 0) {
    const expected = `--pod with one of ${[found, ...others].map((one) => one?.name).join(', ')}`;
    const fields = { option: '--pod', expected, found: options.pod ?? 'nothing' };
    throw new CliError('CLI_USAGE', 'the file has several pods', { fields });
  }
  if (!found.isCurrent) {
    context.printer.note(
      'The pod has rules from another version; these results use the current rules.\n',
    );
  }
  const { container } = options;
  const known = Object.keys(found.pod.containers);
  if (container !== undefined && !known.includes(container)) {
    const fields = { path: file, option: '--container' };
    const message = 'the pod has no container of this name';
    throw unknownName('CLI_USAGE', message, { found: container, known, fields });
  }
  const requests = readRequests(await readText(requestFile, 'request'), requestFile);
  const answers = answersOf(found.pod, requests, container);
  const refused = answers.filter(({ allowed }) => !allowed);
  context.printer.result<'PolicyCheck'>(
    {
      ok: refused.length === 0,
      pod: found.name,
      answers: answers.map((answer) => ({ ...answer })),
    },
    answers
      .map((answer, index) => {
        const number = answers.length === 1 ? '' : `${index + 1}  `;
        return `${number}${describeAnswer(answer)}\n`;
      })
      .join(''),
  );
  const [first] = refused;
  if (first === undefined) return;
  const fields = { found: `${refused.length} of ${answers.length}`, rule: first.rule };
  throw new CliError('CLI_POLICY_REFUSES', { fields });
}

function describeAnswer({ allowed, rule, refusedBy }: Answer): string {
  if (allowed) return `allowed by ${rule}`;
  if (refusedBy.includes('declaration')) return `refused by ${rule}: the pod has no such container`;
  const why = refusedBy.length === 0 ? '' : `: ${refusedBy.join(', ')} not as declared`;
  return `refused by ${rule}${why}`;
}

async function policiesIn(file: string, { pod }: PolicyOptions): Promise<readonly NamedPolicy[]> {
  const found = findPolicies({ name: file, text: await readText(file, 'prepared pod') });
  const wanted = found.filter(({ name }) => pod === undefined || name.split(' ').includes(pod));
  if (pod !== undefined && found.length > 0 && wanted.length === 0) {
    const known = found.map(({ name }) => name.split(' ').at(-1) ?? name);
    const fields = { path: file, option: '--pod' };
    const message = 'the file has no confidential pod of this name';
    throw unknownName('CLI_POLICY_MISSING', message, { found: pod, known, fields });
  }
  const named = wanted.flatMap(({ name, policy }) => (policy ? [{ name, ...policy }] : []));
  if (named.length > 0) return named;
  const expected = 'a pod that witan generate has prepared, without --no-policy';
  const names = found.map(({ name }) => name).join(', ') || 'no confidential pod';
  const fields = { path: file, expected, found: names };
  throw new CliError('CLI_POLICY_MISSING', { fields });
}
