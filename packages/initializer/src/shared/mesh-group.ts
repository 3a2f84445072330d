/** The group whose connections the mesh's firewall does not redirect. */
import { MESH_GROUP } from '@witan/manifest';
import { InitializerError } from '../errors.ts';

/**
 * Prepares this process to pass the firewall. Call it before the first name lookup.
 *
 * @throws InitializerError INITIALIZER_MESH_FAILED
 */
export function joinMeshGroup(): void {
  // The firewall allows the group only TCP, because it cannot check who receives a UDP reply.
  process.env['RES_OPTIONS'] = 'use-vc';
  const found = process.getegid?.() ?? 'none';
  if (found === MESH_GROUP) return;
  const message = "this container does not run in the mesh's group; generate the pod again";
  const fields = { expected: MESH_GROUP, found };
  throw new InitializerError('INITIALIZER_MESH_FAILED', message, { fields });
}
