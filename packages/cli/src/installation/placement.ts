/** Parses `--toleration`, `--node-selector` and `--image-pull-secret`. */
import type { Placement, Toleration } from '@witan/kubernetes';
import { wrongOption } from '../errors.ts';

const SUBDOMAIN = '[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?';
const LABEL_VALUE = String.raw`[A-Za-z0-9](?:[\w.-]{0,61}[A-Za-z0-9])?`;
const LABEL_KEY = `(?:${SUBDOMAIN}/)?${LABEL_VALUE}`;
const EFFECTS = 'NoSchedule|PreferNoSchedule|NoExecute';

/** The syntax of `kubectl taint`. */
const TOLERATION = new RegExp(`^(${LABEL_KEY})(?:=(${LABEL_VALUE}|))?(?::(${EFFECTS}))?$`);
const SELECTOR = new RegExp(`^(${LABEL_KEY})=(${LABEL_VALUE}|)$`);
const SECRET = new RegExp(`^${SUBDOMAIN}$`);

/** @throws CliError CLI_USAGE */
export function placementOf(options: {
  readonly toleration: readonly string[];
  readonly nodeSelector: readonly string[];
  readonly imagePullSecret: readonly string[];
}): Placement {
  const labels = options.nodeSelector.map((text) => {
    const [, key = '', value = ''] = parse('--node-selector', text, SELECTOR, 'KEY=VALUE');
    return [key, value] as const;
  });
  const imagePullSecrets = options.imagePullSecret.map((text) => ({
    name: parse('--image-pull-secret', text, SECRET, 'the name of a Secret')[0],
  }));
  const tolerations = options.toleration.map(tolerationOf);
  return {
    ...(labels.length > 0 && { nodeSelector: Object.fromEntries(labels) }),
    ...(tolerations.length > 0 && { tolerations }),
    ...(imagePullSecrets.length > 0 && { imagePullSecrets }),
  };
}

function tolerationOf(text: string): Toleration {
  const expected = `KEY[=VALUE][:${EFFECTS}]`;
  const [, key = '', value, effect] = parse('--toleration', text, TOLERATION, expected);
  return {
    key,
    operator: value === undefined ? 'Exists' : 'Equal',
    ...(value !== undefined && value !== '' && { value }),
    ...(effect !== undefined && { effect }),
  };
}

function parse(option: string, found: string, syntax: RegExp, expected: string): RegExpExecArray {
  const match = syntax.exec(found);
  if (match === null) throw wrongOption({ option, expected, found });
  return match;
}
