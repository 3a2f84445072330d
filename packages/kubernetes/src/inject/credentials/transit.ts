/** Makes the renewer serve the transit API, with which Vault unseals itself. */
import { ANNOTATIONS } from '../../annotations.ts';
import { invalid } from '../../fields.ts';
import { RENEWER_NAME } from '../../objects/names.ts';
import { addVariables, type Injector } from '../injector.ts';

/** Vault's own listeners use 8200 to 8202. */
const PORT = 8209;

/** Runs after the renewer was added. The renewer opens this port before its socket. */
export const transit: Injector = {
  inject({ requested, own, spec, warnings }) {
    if (requested.transitKeys.length === 0) return;
    const renewer = own.get(RENEWER_NAME);
    if (renewer === undefined) {
      const expected = `${ANNOTATIONS.renewer}: "true", which ${ANNOTATIONS.transitKeys} needs`;
      throw invalid({ path: spec.path, value: 'a pod without the renewer' }, expected);
    }
    addVariables(renewer, { WITAN_TRANSIT_PORT: String(PORT) });
    if (requested.encryptedVolumes.length > 0) return;
    warnings.push(
      "has transit keys but no encrypted volume: a host that can write Vault's storage can " +
        `replace the recovery keys; list the storage in ${ANNOTATIONS.encryptedVolumes}`,
    );
  },
};
