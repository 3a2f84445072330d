/** The commands that follow `witan install`, in an order that preserves the quorum. */
import { shellWord } from '../../output/shell-word.ts';

/** What `witan install` has produced. */
export interface InstallOutcome {
  readonly name: string;
  readonly namespace: string;
  readonly replicas: number;
  readonly referenceValues: string;
  readonly isUpgrade: boolean;
  readonly helm?: string;
  readonly kustomize?: string;
  /** The command that applies the generated objects. */
  readonly apply: string;
}

/**
 * The steps for a single replica include `cluster scale`, which does nothing if the size is
 * unchanged: `install` runs offline, so it cannot know how many voters the cluster has.
 */
export function nextCommands(outcome: InstallOutcome): string {
  const { name, namespace, replicas, isUpgrade, apply } = outcome;
  const deploy = `witan deploy -f FILES --reference-values ${shellWord(outcome.referenceValues)}`;
  if (!isUpgrade) return numbered('Next:', [apply, deploy]);
  if (replicas > 1) {
    const { referenceValues, helm, kustomize } = outcome;
    const paths = Object.entries({ 'reference-values': referenceValues, helm, kustomize });
    const flags = paths.flatMap(([flag, path]) => (path ? [`--${flag} ${shellWord(path)}`] : []));
    return (
      'Do not apply these objects yet, because that can lose the quorum.\n' +
      `Next: witan upgrade ${flags.join(' ')}\n`
    );
  }
  const endpoint = `--endpoint kubernetes:${namespace}/${name}`;
  const scale = `witan cluster scale ${replicas} --owner-key KEY ${endpoint}`;
  const heading =
    'Next: run these commands in order, and stop if one fails. Applying the objects earlier can ' +
    'lose the quorum.';
  const recover = `witan recover --share SHARE --key KEY ${endpoint}`;
  return (
    'Warning: the replacement of a single replica is sealed. Have the recovery shares ready, and ' +
    'submit them when the new pod is running.\n' +
    numbered(heading, [deploy, scale, apply, recover])
  );
}

function numbered(heading: string, commands: readonly string[]): string {
  return `${heading}\n${commands.map((command, at) => `  ${at + 1}. ${command}\n`).join('')}`;
}
