/**
 * Keys of simulated hardware, stored next to the reference values because running Coordinators
 * would reject an installation with new keys. The file is a Kubernetes Secret manifest, so it can
 * be restored from the cluster and applied to other namespaces.
 */
import { BytesError, fromBase64, fromUtf8, toBase64, utf8 } from '@witan/core';
import { SIMULATED_SECRET } from '@witan/kubernetes';
import { CliError } from '../errors.ts';
import { exists, readNormalized, writeOutput } from '../files.ts';

/** Text files by their names. */
export type SecretFiles = Readonly<Record<string, string>>;

/** @returns undefined where there is no such file yet. @throws CliError CLI_FILE_UNREADABLE */
export async function readSimulatedKeys(path: string): Promise<SecretFiles | undefined> {
  return (await exists(path))
    ? filesIn(await readNormalized(path, 'simulated TEE keys'), path)
    : undefined;
}

/** Writes the file, readable only by its owner. @throws CliError CLI_FILE_NOT_WRITTEN */
export async function writeSimulatedKeys(path: string, files: SecretFiles): Promise<void> {
  const secret = simulatedSecretOf(files);
  await writeOutput({ path, content: `${JSON.stringify(secret, null, 2)}\n`, mode: 0o600 });
}

/** The Secret that simulated pods mount. */
export function simulatedSecretOf(files: SecretFiles, namespace?: string): object {
  const data = Object.entries(files).map(([name, text]) => [name, toBase64(utf8(text))]);
  return {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: SIMULATED_SECRET, namespace },
    type: 'Opaque',
    data: Object.fromEntries(data) as SecretFiles,
  };
}

function filesIn(bytes: Uint8Array, path: string): SecretFiles {
  try {
    const { data } = JSON.parse(fromUtf8(bytes)) as {
      readonly data: Readonly<Record<string, string>>;
    };
    const files = Object.entries(data).map(([name, text]) => [name, fromUtf8(fromBase64(text))]);
    if (files.length > 0) return Object.fromEntries(files) as SecretFiles;
  } catch (error) {
    // Errors must not quote the file, because it holds keys.
    const isUnreadable = [SyntaxError, TypeError, BytesError].some((kind) => error instanceof kind);
    if (!isUnreadable) throw error;
  }
  const expected = `the output of kubectl get secret ${SIMULATED_SECRET} -o json`;
  const fields = { what: 'simulated TEE keys', path, expected };
  throw new CliError('CLI_FILE_UNREADABLE', 'the file is not a Kubernetes Secret in JSON format', {
    fields,
  });
}
