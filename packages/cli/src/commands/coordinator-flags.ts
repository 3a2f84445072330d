/** The flags of `witan install` that other commands also take. */
import { CONTAINER_RUNTIMES, KUBERNETES_MINOR, MEMORY } from '@witan/kubernetes/settings';
import { PROCESSOR_KEY_RISK } from '../protections/processor-key.ts';
import { repeatable, type Flags } from './define.ts';

/** Flags that say where the Coordinators run. */
export const PLACEMENT: Flags = {
  '--node-selector <key=value>': repeatable('run only on nodes with this label'),
  '--toleration <taint>': repeatable('tolerate the taint KEY[=VALUE][:EFFECT]'),
  '--image-pull-secret <name>': repeatable('Secret with registry credentials'),
};

/** Flags that say where the objects and keys are. */
export const INSTALL_FILES: Flags = {
  '--kustomize <dir>': 'write kustomize files instead of printing YAML',
  '--helm <dir>': 'write a Helm chart instead of printing YAML',
  '--simulated-keys <file>': 'keys of the simulated TEE (default: next to the reference values)',
};

/** Flags that say how guests reach registries. */
export const GUEST_NETWORK: Flags = {
  '--registry <prefix>': 'registry prefix under which this build’s images were pushed',
  '--registry-ca <file>': 'PEM file with further CAs that guests trust for registries',
  '--registry-mirror <registry=url>': repeatable('HTTPS mirror that guests try before a registry'),
  '--proxy <url>': 'proxy for image pulls and for the Coordinators’ endorsements',
  '--proxy-except <hosts>': 'comma-separated hosts and domains to reach without the proxy',
};

/** Flags that say how Coordinators reach the hardware vendors. */
export const VENDOR_NETWORK: Flags = {
  '--endorsements-mirror <name=url>': repeatable(
    'mirror that Coordinators use for kds, pcs, certificates, pccs or ocsp',
  ),
  '--endorsements-offline': 'keep the Coordinators from downloading endorsements',
};

/** Flags that an upgrade can change. */
export const COORDINATOR_SETTINGS: Flags = {
  '--reference-values-from <file>':
    'output of witan evidence reference-values; required with --tee snp or tdx',
  '--azure-values <file>': 'output of witan evidence azure-values, for peer pods (preview)',
  '--hardened-image': 'state that this pod VM image has the changes in docs/install/azure.md',
  '--runtime-class <name>':
    'runtime class, such as kata-qemu-snp-runtime-rs (default: the current or measured ' +
    'class, else kata-qemu-snp or kata-qemu-tdx)',
  '--container-runtime <name>': {
    help: 'container runtime of the nodes (default: the current one, else containerd)',
    choices: CONTAINER_RUNTIMES,
  },
  '--allow-host-readable-login':
    'allow a sealing provider with which the host may decrypt the seed: a Vault login that it ' +
    'can read, or --auto-unseal',
  '--allow-old-tdx-kernel':
    'allow a TDX guest kernel before Linux 6.16, on which the host can swap the initdata',
  ...PLACEMENT,
  '--memory <size>': `memory per Coordinator (default: ${MEMORY}; Azure: 4Gi; TDX: as measured)`,
  '--owner <file>': repeatable(
    'public key of an owner who approves the first manifest (default: anyone can set it)',
  ),
  '--threshold <n>': 'number of these owners who must approve it (default: 1)',
  '--image <image>': 'Coordinator image, pinned by digest (default: from this build)',
  ...GUEST_NETWORK,
  ...VENDOR_NETWORK,
  '--no-endorsements-offline': 'let them download endorsements again in an upgrade',
  '--settings <file>': 'JSON file with the sealing provider, floor keeper, aa.toml and cdh.toml',
  '--auto-unseal': `recover from a power cut without owners on SEV-SNP; ${PROCESSOR_KEY_RISK}`,
  '--no-auto-unseal': 'stop using the processors’ keys in an upgrade',
  '--key-broker': 'serve registry credentials and image keys to attested guests',
  '--no-key-broker': 'disable the key broker in an upgrade',
  '--kubernetes <version>': `oldest Kubernetes version to support (default: 1.${KUBERNETES_MINOR})`,
  ...INSTALL_FILES,
};
