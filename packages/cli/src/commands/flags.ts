/** Flags that commands in several folders share. */
import { repeatable, type Flags } from './define.ts';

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
