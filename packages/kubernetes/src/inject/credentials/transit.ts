/** Makes the renewer serve the transit API, with which Vault unseals itself. */
import { TRANSIT_KEYS_PER_WORKLOAD_MAX } from '@witan/manifest';
import { annotation, readLabels, type Annotation } from '../../annotations.ts';
import { invalid } from '../../fields.ts';
import { RENEWER_NAME } from '../../objects/names.ts';
import { addVariables, type Injector } from '../injector.ts';
import { RENEWER } from '../renewer.ts';
import { ENCRYPTED_VOLUMES } from '../volumes/volume-claims.ts';

/** Vault's own listeners use 8200 to 8202. */
const PORT = 8209;

const TRANSIT_KEYS: Annotation<readonly string[]> = {
  ...annotation('witan.dev/transit-keys', (found) =>
    readLabels(found, 'key', TRANSIT_KEYS_PER_WORKLOAD_MAX),
  ),
  needsNativeSidecars: true,
};

/** Runs after the renewer was added. The renewer opens this port before its socket. */
export const transit: Injector<{ readonly transitKeys: readonly string[] }> = {
  annotations: [TRANSIT_KEYS],
  summarize: ({ requested }) => ({ transitKeys: requested(TRANSIT_KEYS) ?? [] }),
  manifestFields: ({ transitKeys }) => (transitKeys.length > 0 ? { transitKeys } : {}),
  inject({ requested, own, spec, warnings }) {
    if (requested(TRANSIT_KEYS) === undefined) return;
    const renewer = own.get(RENEWER_NAME);
    if (renewer === undefined) {
      const expected = `${RENEWER.key}: "true", which ${TRANSIT_KEYS.key} needs`;
      throw invalid({ path: spec.path, value: 'a pod without the renewer' }, expected);
    }
    addVariables(renewer, { WITAN_TRANSIT_PORT: String(PORT) });
    if (requested(ENCRYPTED_VOLUMES) !== undefined) return;
    warnings.push(
      "has transit keys but no encrypted volume: a host that can write Vault's storage can " +
        `replace the recovery keys; list the storage in ${ENCRYPTED_VOLUMES.key}`,
    );
  },
};
