/** The main risk of `--auto-unseal`, in the same words for installers and signers (I13). */
export const PROCESSOR_KEY_RISK: string =
  'the processor’s key protects the seed against stolen disks, but perhaps not against a host ' +
  'that runs guests on that chip (from reading AMD’s published firmware 1.55.25; not tried, and ' +
  'unknown for later firmware)';

/** What `rotationDue` in a replica's status means. */
export const OLD_DISKS_RISK: string =
  'retired Coordinator builds or firmware may still decrypt the seed on old disks with the ' +
  'processor’s key';
