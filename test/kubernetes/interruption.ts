/** Cleans up after an interrupted test, whose namespaces would keep the next run from starting. */
import { Kubernetes, run } from '@witan/suite';

/** Removes the test's namespace, and those that it has named `NAMESPACE-SUFFIX`. */
async function removeNamespaces({ namespace }: Kubernetes): Promise<void> {
  const all = await run('kubectl', ['get', 'namespaces', '-o=jsonpath={.items[*].metadata.name}']);
  const own = all.split(/\s+/).filter((name) => `${name}-`.startsWith(`${namespace}-`));
  await Promise.allSettled(own.map((name) => new Kubernetes(name).remove()));
}

/** Runs a test. On SIGINT or SIGTERM, removes its namespaces and exits with code 130 instead. */
export async function interruptible<Result>(
  cluster: Kubernetes,
  test: () => Promise<Result>,
): Promise<Result> {
  let exit: Promise<void> | undefined;
  const stop = (): void => {
    exit ??= removeNamespaces(cluster).finally(() => process.exit(130));
  };
  process.on('SIGINT', stop).on('SIGTERM', stop);
  try {
    return await test();
  } finally {
    await exit;
    process.off('SIGINT', stop).off('SIGTERM', stop);
  }
}
