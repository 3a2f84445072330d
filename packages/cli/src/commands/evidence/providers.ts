/**
 * Evidence sources on this machine: the kernel, the Confidential Containers guest components, or
 * the vTPM of Azure's paravisor.
 */
import {
  AttesterError,
  createAzureProvider,
  createGuestComponentsProvider,
  createGuestProvider,
  createTsmProvider,
  nodeImds,
  nodeTpmDevice,
  nodeTsmFileSystem,
} from '@witan/evidence';
import type { Collector, EvidenceSource } from '../../evidence/collector.ts';

/** Error codes that mean a source is absent, so the next one may be tried. */
const ABSENT: readonly string[] = [
  'ATTESTER_NO_TSM',
  'ATTESTER_NO_TEE',
  // Something else may listen on the guest components' port of a machine without them.
  'ATTESTER_REST_WITHOUT_EVIDENCE',
  'ATTESTER_REST_FAILED',
];

/** The provider of a source; `auto` asks the kernel, the guest components and the vTPM. */
export function machineProvider(source: EvidenceSource): Collector {
  const accept = ['snp', 'tdx'] as const;
  const azure = createAzureProvider({
    tpm: nodeTpmDevice(),
    imds: nodeImds(),
    accept: ['az-snp', 'az-tdx'],
  });
  switch (source) {
    case 'configfs':
      return createTsmProvider({ fs: nodeTsmFileSystem, accept });
    case 'guest-components':
      return createGuestComponentsProvider({ accept });
    case 'azure':
      return azure;
    case 'auto':
      return firstOf(createGuestProvider({ accept }), azure);
    default:
      return source satisfies never;
  }
}

/** @param first the provider whose error is reported if both are absent */
function firstOf(first: Collector, second: Collector): Collector {
  return {
    collect: async (reportData, options) => {
      try {
        return await first.collect(reportData, options);
      } catch (error) {
        if (!isAbsent(error)) throw error;
        try {
          return await second.collect(reportData, options);
        } catch (other) {
          throw isAbsent(other) ? error : other;
        }
      }
    },
  };
}

function isAbsent(error: unknown): boolean {
  return error instanceof AttesterError && ABSENT.includes(error.code);
}
