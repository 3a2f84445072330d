/** The cluster's API groups and kinds. Besides its version, a chart learns nothing else from it. */
import type { Steps } from '../../../kubernetes/steps.ts';
import { kubectlFailed } from '../../../kubectl/kubectl.ts';
import { ofKind, valueAt, type Document } from './documents.ts';

/** One kind in one API version. */
export interface Resource {
  readonly apiVersion: string;
  readonly kind: string;
  readonly plural: string;
  readonly isNamespaced: boolean;
}

const API_VERSION = /^(?:[a-z0-9][a-z0-9.-]*\/)?[a-z][a-z0-9-]*$/;
const WORD = /^[A-Za-z][A-Za-z0-9-]*$/;

/** The API group, which is empty for the core group, and the version. */
export function splitVersion(apiVersion: string): readonly [group: string, version: string] {
  const at = apiVersion.indexOf('/');
  return [apiVersion.slice(0, Math.max(0, at)), apiVersion.slice(at + 1)];
}

/** The path of an API version in the API server. */
export function pathOf(apiVersion: string): string {
  return `/${apiVersion.includes('/') ? 'apis' : 'api'}/${apiVersion}`;
}

/** @throws CliError CLI_KUBECTL_FAILED */
export async function resourcesOfCluster(steps: Steps): Promise<readonly Resource[]> {
  const argv = ['api-resources', '--no-headers'];
  const [versions, kinds] = await Promise.all([steps.query(['api-versions']), steps.query(argv)]);
  const preferred = kinds.stdout.split('\n').flatMap((line) => {
    const columns = line.trim().split(/\s+/);
    const [apiVersion, namespaced, kind] = columns.slice(-3);
    return validated(apiVersion, kind, columns[0], namespaced === 'true');
  });
  // Like Helm, this tolerates an aggregated API that is down, for which kubectl fails.
  if (preferred.length === 0) throw kubectlFailed(argv, kinds.errors);
  const served = versions.stdout.split(/\s+/).filter((one) => API_VERSION.test(one));
  const groups = Map.groupBy(served, (one) => splitVersion(one)[0]);
  const kindsOf = Map.groupBy(preferred, ({ apiVersion }) => splitVersion(apiVersion)[0]);
  const resources: Resource[] = [];
  // kubectl lists each kind only in its preferred version.
  for (const [group, own] of kindsOf) {
    for (const apiVersion of groups.get(group) ?? new Set(own.map((one) => one.apiVersion))) {
      const isKnown = own.length === 1 || own.every((one) => one.apiVersion === apiVersion);
      const all = isKnown ? own : await resourcesIn(steps, apiVersion);
      resources.push(...all.map((one) => ({ ...one, apiVersion })));
    }
  }
  return resources;
}

async function resourcesIn(steps: Steps, apiVersion: string): Promise<readonly Resource[]> {
  const { stdout } = await steps.query(['get', `--raw=${pathOf(apiVersion)}`]);
  try {
    const { resources } = JSON.parse(stdout) as { resources: Record<string, unknown>[] };
    return resources.flatMap(({ kind, name, namespaced }) =>
      validated(apiVersion, kind, name, namespaced === true),
    );
  } catch {
    // Helm also goes on without an API version that does not answer.
    return [];
  }
}

/** The kinds that these custom resource definitions add. */
export function resourcesDefinedBy(documents: readonly Document[]): readonly Resource[] {
  const definitions = ofKind(documents, 'CustomResourceDefinition').flatMap((one) => one.objects);
  return definitions.flatMap(({ spec }) => {
    const at = (...path: readonly string[]): unknown => valueAt(spec, path);
    const served = [at('versions')].flat().filter((one) => valueAt(one, ['served']) === true);
    return served.flatMap((one) => {
      const apiVersion = `${String(at('group'))}/${String(valueAt(one, ['name']))}`;
      const isNamespaced = at('scope') !== 'Cluster';
      return validated(apiVersion, at('names', 'kind'), at('names', 'plural'), isNamespaced);
    });
  });
}

/** A chart can print these names, so they must not be able to add YAML. */
function validated(
  apiVersion: unknown,
  kind: unknown,
  plural: unknown,
  isNamespaced: boolean,
): readonly Resource[] {
  const fits = (value: unknown, form: RegExp): value is string =>
    typeof value === 'string' && form.test(value);
  const isValid = fits(apiVersion, API_VERSION) && fits(kind, WORD) && fits(plural, WORD);
  return isValid ? [{ apiVersion, kind, plural, isNamespaced }] : [];
}
