/**
 * Version 0.3.0 bound its records only to pods, so the host can present an older record with the
 * same pods and fewer options. The running pods satisfy those options too. An upgrade therefore
 * stops where it gives the host more than it has (I13).
 */
import { bytesEqual } from '@witan/core';
import { hostInputsOf } from '@witan/kubernetes';
import { initdataIn, type Part } from '../../applications/parts.ts';
import type { Documents } from '../../protections/documents.ts';
import { RENDERING_FILE } from '../../revisions/store.ts';
import { refuseWeakenings, type Weakening } from '../../rollout/weakening.ts';
import type { Generated } from '../../rollout/next-revision.ts';
import { liveValues, secretValuesIn } from './held.ts';
import type { ReleaseJob } from './release.ts';

/** @throws CliError CLI_PROTECTION_DROPPED */
export async function refuseHiddenOptions(
  job: ReleaseJob,
  {
    next: {
      revisions: { current },
      revision,
      documents,
    },
    generated,
  }: Generated,
): Promise<void> {
  if (current?.helm === undefined || current.files.has(RENDERING_FILE)) return;
  const unless = (id: string, texts: readonly string[]): readonly Weakening[] =>
    texts.length === 0 || revision.options.includes(`--${id}`)
      ? []
      : [
          {
            id,
            text: `${texts.join(', ')}, and a record of 0.3.0 cannot prove that --${id} was off`,
          },
        ];
  const plain = [...secretValuesIn(generated.files, job.helm.namespace)].filter(
    ([name, value]) => value.length > 0 && !revision.secrets.has(name),
  );
  const live = await liveValues(
    job,
    plain.map(([name]) => name),
  );
  const values = plain
    .filter(([name, value]) => !bytesEqual(live.get(name) ?? new Uint8Array(), value))
    .map(([name]) => `the host gets a new value of ${name}`);
  const known = hostFilesOf(current.part, documents);
  const files = hostFilesOf(revision.part, documents).filter((one) => !known.includes(one));
  refuseWeakenings([...unless('hold-secrets', values), ...unless('strict', files)], job.options);
}

/** The other inputs that `--strict` refuses are compared in every upgrade. */
function hostFilesOf({ workloads }: Part, documents: Documents): readonly string[] {
  return [...workloads].flatMap(([workload, { referenceValues }]) => {
    const pod = documents.get(initdataIn(referenceValues[0]))?.rules?.pod;
    return (pod === undefined ? [] : hostInputsOf(pod))
      .filter(({ kind }) => kind === 'files')
      .map(({ name, container }) => `the host fills ${name} in ${workload}/${container}`);
  });
}
