/** The items that follow from running as a peer pod on Azure. */
import { DRIVERS_PCR, type ReferenceValues } from '@witan/attestation';
import { GUEST_ENTRIES } from '@witan/manifest';
import { HARDENED_IMAGE } from '../reference-values/peer-pods.ts';
import { currentPod } from './conditions.ts';
import type { Initdata } from './documents.ts';
import { evidencePortOf, missingFor, when, type Items } from './items.ts';

/** One entry of reference values, and the initdata that it accepts. */
interface Entry {
  readonly values: ReferenceValues;
  readonly document: Initdata | undefined;
}

export const PEER_POD_ITEMS: Items<Entry> = {
  'pod-image': ({ values }) => {
    if (!('hardware' in values)) return [];
    const drivers =
      values.pcrs[DRIVERS_PCR]?.join(' or ') ??
      'not listed, so Witan 0.4.0 and later refuse every UEFI driver';
    const text =
      `owners who sign state that ${HARDENED_IMAGE}; Witan cannot verify this, and otherwise ` +
      `the host can impersonate any pod; PCR 4 is ${String(values.pcrs['4'])}; PCR 2 is ${drivers}`;
    return [['host', text]];
  },
  'peer-pod': ({ values, document }) => {
    const pod = document && currentPod(document);
    if (document === undefined || pod === undefined) return [];
    const isPeerPod = pod.peerPod === true;
    if (!('hardware' in values))
      return when(isPeerPod, 'missing', 'the policy of a peer pod is accepted on bare metal');
    const absent = GUEST_ENTRIES.filter((name) => !document.texts.has(name));
    const isWorkload = document.settings['kind'] === 'Workload';
    const hasGate = !isWorkload || document.settings['peerPod'] === true;
    return [
      ...when(!isPeerPod || !hasGate, 'missing', 'initdata for bare metal is accepted on Azure'),
      ...missingFor(absent, 'the host configures the guest components'),
      ...(isWorkload ? evidencePortOf(document) : []),
    ];
  },
};
