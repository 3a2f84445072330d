/** The option `--container-runtime`, as the reference values record it. */
import { fieldsOf } from '@witan/core';
import { CONTAINER_RUNTIMES, type ContainerRuntime } from '@witan/kubernetes/settings';
import { invalidValues } from '../errors.ts';

/**
 * @param installation the field of that name; before version 0.3.0 it names no runtime
 * @throws CliError CLI_REFERENCE_VALUES_INVALID
 */
export function containerRuntimeIn(installation: unknown): ContainerRuntime {
  const { containerRuntime = 'containerd' } = fieldsOf(installation);
  const known = CONTAINER_RUNTIMES.find((one) => one === containerRuntime);
  if (known !== undefined) return known;
  const found = JSON.stringify(containerRuntime).slice(0, 80);
  throw invalidValues('installation.containerRuntime', CONTAINER_RUNTIMES.join(' or '), found);
}
