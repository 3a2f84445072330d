/** All Kubernetes objects for a cluster of Coordinators, as one YAML stream. */
import type { Sha256Hex } from '@witan/core';
import { KubernetesError, clip } from '../errors.ts';
import { isPinned } from '../policy.ts';
import { backupObjects } from './backups.ts';
import { keyBrokerObjects } from './key-broker.ts';
import { commonObjects, simulatedRuntimeClass, simulatedSecret } from './objects.ts';
import { documents, ownFiles, sharedFiles, type Files } from './kustomize.ts';
import type { InstallSettings } from './settings.ts';
import { statefulSet } from './stateful-set.ts';

/** A rendered installation. */
export interface Installation {
  /** Deterministic for given settings. */
  readonly yaml: string;
  /** The same as files for kustomize, by their paths. */
  readonly files: Files;
  /** SHA-256 of the Coordinators' initdata. */
  readonly hostData: Sha256Hex;
  /** The initdata itself. */
  readonly initdata: Uint8Array;
}

const ZEROS = `sha256:${'0'.repeat(64)}`;

/** @throws KubernetesError KUBERNETES_IMAGE_NOT_PINNED, KUBERNETES_INITDATA_TOO_LARGE */
export function installation(settings: InstallSettings): Installation {
  const { image, tee } = settings;
  if (!isPinned(image) || image.endsWith(ZEROS)) {
    const expected = 'name@sha256:<64 hex digits> of an image that exists';
    const fields = { path: 'Coordinator image', expected, found: clip(image) };
    throw new KubernetesError('KUBERNETES_IMAGE_NOT_PINNED', fields);
  }
  const replicas = statefulSet(settings);
  const simulated = tee === 'simulated' ? [simulatedRuntimeClass(), simulatedSecret(settings)] : [];
  return {
    yaml: documents([
      ...simulated,
      ...commonObjects(settings),
      ...keyBrokerObjects(settings),
      ...backupObjects(settings, replicas.hostData),
      replicas,
    ]),
    files: { ...sharedFiles(settings), ...ownFiles(settings) },
    hostData: replicas.hostData,
    initdata: replicas.initdata,
  };
}
