/** Flags that commands in several folders share. */
import { repeatable, required, type Flags } from './define.ts';

/** The directory in which the client stores verified state. */
export const CONFIG_DIR: Flags = {
  '--config-dir <dir>': 'configuration directory (default: $WITAN_CONFIG_HOME)',
};

/** The manifest whose Coordinators a command trusts. */
export const MANIFEST: Flags = {
  '--manifest <file>': 'also trust the Coordinators in this manifest; needed on first contact',
};

/** The manifest that a command compares with the active one. */
export const EXPECTED_MANIFEST: Flags = {
  '--manifest <file>': 'the expected active manifest, or application file',
};

/** For commands that compare an application exactly. */
export const ALLOW_SHARED: Flags = {
  '--allow-shared <application>': repeatable(
    'application that may share its secrets and names, and call it',
  ),
  '--trust-builds-until <generation>':
    'accept former Coordinator builds that owners added up to this generation',
};

/** The Coordinators to trust before there is a manifest. */
export const FIRST_REFERENCE_VALUES: Flags = {
  '--reference-values <file>': 'trust these Coordinators; for use before the first manifest',
};

/** Where to find the initdata behind a manifest's digests. */
export const INITDATA: Flags = {
  '--initdata <dir>': repeatable(
    'also look for initdata here, such as in an earlier --out of generate',
  ),
};

/** For commands that print the list of protections. */
export const VERBOSE: Flags = { '--verbose': 'list every protection, call and warning' };

/** For commands that connect to a cluster. */
export const CLUSTER: Flags = {
  '--endpoint <host:port>': repeatable(
    'Coordinator, or kubernetes:NAMESPACE (default: $WITAN_ENDPOINTS)',
  ),
  '--context <name>': 'context to use (default: the current context)',
  ...CONFIG_DIR,
  '--endorsements <dir>': 'cache of AMD and Intel certificates (default: $WITAN_ENDORSEMENTS)',
  '--cluster <id>': 'use only this cluster; "new" accepts one not seen before',
  '--timeout <seconds>': { help: 'timeout, in seconds or as a duration such as 5m', default: '30' },
};

/** For changes other than of the manifest, which owners approve. */
export const APPROVAL: Flags = {
  '--owner-key <file>': repeatable('private key of an owner who approves the change'),
  '--propose': 'submit these approvals now; other owners add theirs later',
  '--owner <name>': 'owner who signs with another program; use with --prepare',
  '--prepare <file>': 'write the bytes to sign to this file, and a summary to FILE.txt',
  '--attach <file>': 'signature of the prepared bytes, as DER, r || s or base64',
  '--expires-in <time>':
    'lifetime of the approval, such as 90m, 12h or 7d (default: 1h; 7d if others follow)',
};

/** For updates of the manifest. */
export const UPDATE: Flags = {
  '--owner-key <file>': repeatable('private key of an owner who approves it'),
  ...INITDATA,
  '--previous <hash>': 'fail unless the latest transition has this hash',
  '--propose': 'submit these approvals now; other owners add theirs later',
};

/** For commands that compare pods with the manifest. */
export const PODS: Flags = {
  '--pods': 'read the pods with kubectl (default: if the endpoint is kubernetes:NAMESPACE)',
  '--no-pods': 'do not read the pods',
};

/** For commands that show denied calls. */
export const DENIED_CALLS: Flags = {
  '--owner-key <file>': 'key of an owner, to show denied calls (default: the key of the context)',
  '--no-calls': 'do not show denied calls',
};

/** The flags that name what an upgrade or a rollback may undo. */
export const RESTORING: Flags = {
  '--replace-secret <name>': repeatable('held value to replace, as NAMESPACE/SECRET[/KEY]'),
  '--keep-secret <name>': repeatable('held value that stays, although another one is given'),
  '--expose-secret <name>': repeatable('held value of which the host may read a copy'),
  '--allow-namespace <name>': repeatable('namespace in which the application does not run yet'),
  '--allow-weaker <id>': repeatable('protection that the application may lose'),
};

/** For commands that roll out an application. */
export const SHOW_LOGS: Flags = {
  '--show-logs': 'after a failure, print decrypted log lines even without a terminal',
};

/** Flags that select an installation, its files and the keys that sign. */
export const INSTALLATION: Flags = {
  '--owner-key <file>': repeatable('private key of an owner who approves, besides the stored one'),
  '--reference-values <file>':
    'reference values from witan install (default: witan-reference-values.json if it ' +
    'exists, else those of the context)',
  '--context <name>': 'context to use (default: the current context)',
  '--endpoint <host:port>': repeatable('Coordinator address (default: the installed pods)'),
  '--cluster <id>': 'use this verified cluster; "new" after reinstalling the Coordinators',
  '--simulated-keys <file>':
    'keys of the simulated TEE, which are copied to the workloads’ namespaces (default: ' +
    'next to the reference values, else from the cluster)',
};

/** The flags of a new revision that each name a weakening. */
export const WEAKENING: Flags = {
  '--no-mesh': 'take the pods out of the mesh (default: as the previous revision)',
  '--no-hold-secrets': 'give held Secrets to the host (default: as the previous revision)',
  '--no-strict': 'stop using --strict (default: as the previous revision)',
  '--no-encrypt-logs': 'stop encrypting logs to anyone (default: as the previous revision)',
  '--allow-lost-writes': 'allow writable claims that are not encrypted, whose writes are lost',
  ...RESTORING,
};

/** Flags for the cache and for downloads. */
export const CACHE: Flags = {
  '--endorsements <dir>': 'cache directory (default: $WITAN_ENDORSEMENTS)',
  '--mirror <name=url...>': 'mirror to use for kds, pcs, certificates, pccs or ocsp',
  '--proxy <url>': 'proxy to use, or none (default: $HTTPS_PROXY)',
  '--offline': 'do not use the network',
  '--max-age <days>': 'refresh CRLs and collateral after this many days (default: 30)',
  '--trust-root <file...>':
    'also trust this root certificate, besides those of the vendors (dangerous)',
};

/** Flags that say how Kata launches a guest. */
export const KATA_GUEST: Flags = {
  '--runtime-class <name>': required('class to measure, such as kata-qemu-snp-runtime-rs'),
  '--disable-acpi-code':
    'also keep the guest from running the host’s ACPI code (untested on hardware)',
  '--serve-evidence': 'let pods get evidence from the guest components, as GPUs need',
  '--drop-in <file>': repeatable('drop-in that the nodes have in config.d'),
  '--config <file>': 'Kata configuration (default: the release’s, for the class)',
  '--kata-version <version>': 'version of the release (default: its file VERSION)',
  '--command-line <file>':
    'kernel command line, or a node’s journal that has it (default: calculated)',
  '--vcpu-type <types>': 'SEV-SNP: CPU models (default: EPYC-v4, as Kata sets)',
  '--guest-features <masks>': {
    help: 'SEV-SNP: SEV_FEATURES; 0x21 with debug swap',
    default: '0x1',
  },
};

/** The flag for the oldest accepted firmware. */
export const MINIMUM_TCB: Flags = {
  '--minimum-tcb <levels>': repeatable(
    'SEV-SNP: such as Genoa:bootloader=10,tee=0,snp=23,microcode=84; TDX: Intel’s TCB ' +
      'evaluation data number',
  ),
};

/** Flags that supply the values of secrets. */
export const SECRET_VALUES: Flags = {
  '--from-file <file>': "file with the secret's value; - for standard input",
  '--allow-empty': 'accept an empty value',
  '-f, --file <path>': repeatable('Kubernetes file or directory with Secrets, or -'),
  '--config <file>': 'configuration file of witan generate that marks Secrets as held',
  '--hold-secrets': 'hold all Secrets of the files, as witan generate does',
  '-n, --namespace <name>': 'namespace of Secrets that name none (default: default)',
  '--salt-file <file>': 'private file shared by owners who approve a secret separately',
};
