/** Reads the user's kubeconfig through kubectl. No request is sent to a cluster. */
import { join } from 'node:path';
import { CliError } from '../errors.ts';
import { exists } from '../files.ts';
import { kubectl, type Environment, type KubectlOptions } from './kubectl.ts';

/** Without a kubeconfig, kubectl would connect to whatever listens on its default local port. */
export async function hasKubeconfig(env: Environment): Promise<boolean> {
  if ((env['KUBECONFIG'] ?? '') !== '') return true;
  for (const home of [env['HOME'] ?? '', env['USERPROFILE'] ?? '']) {
    if (home !== '' && (await exists(join(home, '.kube', 'config')))) return true;
  }
  return false;
}

/** The namespace of kubectl's context. @throws CliError CLI_KUBECTL_MISSING */
export async function currentNamespace(env: Environment, options: KubectlOptions): Promise<string> {
  const argv = ['config', 'view', '--minify', '--output', 'jsonpath={..namespace}'];
  try {
    return (await kubectl(env, argv, options)).trim() || 'default';
  } catch (error) {
    // The command fails if no context is set.
    if (error instanceof CliError && error.code === 'CLI_KUBECTL_FAILED') return 'default';
    throw error;
  }
}

/** The name of kubectl's current context; undefined without kubectl or without a context. */
export async function currentKubeContext(env: Environment): Promise<string | undefined> {
  if (!(await hasKubeconfig(env))) return undefined;
  try {
    return (await kubectl(env, ['config', 'current-context'])).trim() || undefined;
  } catch (error) {
    if (error instanceof CliError) return undefined;
    throw error;
  }
}
