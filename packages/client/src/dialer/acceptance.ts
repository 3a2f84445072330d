/** Decides whether a dialer may use the application of a manifest. */
import { fromUtf8, utf8 } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import type { ValidatedManifest } from '@witan/manifest';
import { ClientError } from '../errors.ts';
import { readManifest } from '../responses/deployment.ts';
import { exactDifferences } from './exact.ts';
import { formerBuilds } from './former-builds.ts';
import type { DialerOptions } from './types.ts';

const SHOWN_MAX = 8;

/**
 * @param key the fingerprint of the client's key
 * @returns a function that throws ClientError CLIENT_APPLICATION_DIFFERS, CLIENT_PORT_CLOSED
 * @throws ClientError CLIENT_MANIFEST_INVALID
 */
export function acceptanceOf(
  { client, accept, allowShared, trustBuildsUntil, workload, port }: DialerOptions,
  key: string | undefined,
): (active: ValidatedManifest) => Promise<void> {
  const files = accept === 'follow-owners' ? undefined : accept.map(parseFile);
  return async (active) => {
    const entry = active.workloads.get(workload);
    const now =
      (entry && files && exactDifferences(active, files, entry.application, allowShared)) ?? [];
    const differences =
      files && now.length === 0 ? await formerBuilds(client, files, trustBuildsUntil) : now;
    if (differences.length > 0) {
      const found = differences.slice(0, SHOWN_MAX).join(', ');
      throw new ClientError('CLIENT_APPLICATION_DIFFERS', {
        found,
        differences: differences.length,
      });
    }
    const ingress = active.mesh?.workloads.get(workload)?.ingress.find((one) => one.port === port);
    if (ingress === undefined || ingress.mode === 'open') {
      const expected = `a tls or clients port: ${portsIn(active) || 'the manifest has none'}`;
      throw new ClientError('CLIENT_PORT_CLOSED', { expected, found: `${workload}:${port}` });
    }
    if (ingress.clients?.includes(key ?? '') === false) {
      const expected = `a key that port ${port} lists`;
      throw new ClientError('CLIENT_PORT_CLOSED', { expected, found: key ?? 'no key (--key)' });
    }
  };
}

function portsIn({ mesh }: ValidatedManifest): string {
  const ports = [...(mesh?.workloads.values() ?? [])].flatMap(({ name, ingress }) =>
    ingress.filter(({ mode }) => mode !== 'open').map(({ port }) => `${name}:${port}`),
  );
  return ports.slice(0, SHOWN_MAX).join(', ');
}

/** An application file is a manifest with the additional field `application`. */
function parseFile(file: Uint8Array): ValidatedManifest {
  const bytes = utf8(new TextDecoder().decode(file));
  try {
    return readManifest(bytes, nodeCrypto);
  } catch (error) {
    if (!(error instanceof ClientError) || error.fields['path'] !== 'application') throw error;
  }
  // The parser has accepted the bytes as strict JSON.
  const document = JSON.parse(fromUtf8(bytes)) as object;
  return readManifest(utf8(JSON.stringify({ ...document, application: undefined })), nodeCrypto);
}
