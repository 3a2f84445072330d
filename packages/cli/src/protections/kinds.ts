/** How much harm each kind of item in the list of protections can do, and its remedy. */
import type { Protection } from './list.ts';
import { COORDINATORS } from './subjects.ts';

/**
 * `missing` is the level of that name. The level `host` has two severities: `exposed` if the host
 * or a reader of logs can get at the application's data, and `minor` otherwise.
 */
export type Severity = 'missing' | 'exposed' | 'minor' | 'ok';

/** Items with the same cause and remedy. */
export interface Kind {
  readonly severity: Severity;
  /** A few words that name the kind in a summary. */
  readonly label: string;
  /** Empty if there is nothing to do. */
  readonly remedy: string;
  readonly items: readonly Protection[];
}

/** With `text`, a row covers only some items of its id. */
type Row = readonly [id: string, label: string, remedy: string, text?: RegExp];

const AGAIN = 'generate again with this release, roll out, and retire the old pods';
const ENCRYPT = 'set the annotation witan.dev/encrypted-volumes';
const CLOSE_PORT = 'generate with --mesh, or set witan.dev/block-evidence-port: "true"';
const ONLY_TOKEN =
  /^container [\w-]+: [a-z ]+ \/var\/run\/secrets\/kubernetes\.io\/serviceaccount$/;

/** Each list starts with the most harmful kind. docs/security/protections.md explains every id. */
const MISSING: readonly Row[] = [
  ['simulated', 'simulated hardware', 'use SEV-SNP or TDX hardware for real data'],
  ['manifest', 'unknown manifest', 'resolve the failed checks'],
  ['other-cluster', 'other cluster', 'generate with --pin-cluster and the id of this cluster'],
  ['debug', 'debug guests', 'remove debug from the reference values'],
  [
    'default-policy',
    'open guest',
    'measure a closed guest (docs/install/reference-values.md), or give --initdata DIR',
  ],
  ['kernel-parameters', 'kernel parameters', 'remove them from kernel_params, and measure again'],
  ['registers', 'unchecked registers', 'list the values of rtmr0 to rtmr2'],
  [
    'initdata',
    'unknown initdata',
    'supply it; until then, these pods may lack more than is listed',
  ],
  [
    'policy',
    'guest policy',
    'generate without --no-policy; simulated hardware also needs --image-configurations',
    /^no guest policy/,
  ],
  ['policy', 'guest policy', AGAIN],
  ['peer-pod', 'peer pods', AGAIN],
  ['own-containers', 'Witan’s containers', AGAIN],
  ['images', 'image tags', 'pin the images by digest, or generate with --resolve-tags'],
  ['binding', 'cluster binding', 'generate without --any-cluster'],
  ['tdx-kernel', 'old TDX kernels', 'use Linux 6.16 or later, and drop allow-old-tdx-kernel'],
  [
    'migration',
    'migratable guests',
    'remove migrationAgent or migratable from the reference values',
  ],
  ['isolation', 'guest isolation', 'remove vmpl or septVeClear from the reference values'],
  ['uefi-drivers', 'UEFI drivers', 'identify them in the VM’s event log, or use another VM series'],
  ['boot-additions', 'boot additions', 'put them into the pod VM image, so that PCR 12 is zero'],
  ['minimum-tcb', 'minimum TCB', 'set the firmware level of your platform in the reference values'],
  ['tcb-status', 'TCB status', 'update the platform, and accept only current firmware'],
  [
    'sealing',
    'sealing provider',
    'upgrade with --no-auto-unseal, and rotate the seed',
    /^the processor/,
  ],
  ['sealing', 'sealing provider', 'use a login with jwtUrl (docs/operate/auto-unseal.md)'],
  ['old-disks', 'seed on old disks', 'run witan rotate seed prepare, and finish the rotation'],
  ['former-owners', 'former owners', 'generate with --pin-cluster'],
  ['former-approvers', 'former approvers', 'generate with --refuse-retired'],
  ['command', 'commands', 'let the program read the variable, or set it in the pod or a ConfigMap'],
  ['loader', 'code loading', 'set the variable in the pod or a ConfigMap'],
  ['image-volume', 'image volumes', 'mount an emptyDir or a measured volume there'],
  ['gpu', 'GPUs', AGAIN, /no current guest policy/],
  ['gpu', 'GPUs', 'generate with --gpu-values (docs/deploy/gpus.md)'],
  ['start-gate', 'start gate', AGAIN],
  ['mount-order', 'mount order', 'write both mount paths with /run'],
  ['contents', 'measured volumes', AGAIN],
  ['mesh', 'service mesh', 'give these pods a current guest policy', /no current guest policy/],
  ['mesh', 'service mesh', AGAIN],
  ['encrypted-volumes', 'encrypted volumes', AGAIN],
  ['volume-keys', 'volume keys', AGAIN],
  ['key-broker', 'key broker name', 'use a name that ends in .svc or .internal'],
  ['transit-storage', 'Vault’s storage', ENCRYPT],
  ['floor-keeper', 'floor keeper', 'add a floor keeper (docs/operate/floor-keeper.md)'],
  ['unconfirmed', 'unconfirmed recovery', 'run witan cluster confirm'],
  ['lost-writes', 'lost writes', ENCRYPT],
  ['volume-escrow', 'recovery owners', 'generate with --recovery-owner'],
  ['replicas', 'unattested replicas', 'give an --endpoint for each'],
];

const EXPOSED: readonly Row[] = [
  [
    'pod-image',
    'pod VM image',
    'review the image, and compare PCR 4 with witan evidence azure-values',
  ],
  ['sealing', 'auto-unseal by retired builds', 'rotate the seed after retiring a build'],
  ['secrets', 'Secrets that are not held', 'generate with --hold-secrets'],
  [
    'files',
    'files from the host',
    'for a Secret, use --hold-secrets; for a claim, witan.dev/encrypted-volumes',
  ],
  [
    'variables',
    'variables from the host',
    'for a Secret, use --hold-secrets; treat pod fields such as the address as untrusted',
  ],
  ['checked-files', 'single files', 'mount the volume as a directory'],
  ['attestation-agent', 'attestation agent', 'compare the launch record'],
  ['acpi', 'ACPI code', 'use a kernel that confines it, or measure with --disable-acpi-code'],
  ['paravisor', 'Azure’s paravisor', 'use bare metal if you cannot trust Microsoft’s code'],
  ['devices', 'block devices', ENCRYPT],
  ['gpu', 'evidence port', CLOSE_PORT],
  ['peer-pod', 'evidence port', CLOSE_PORT],
  ['redirected-pulls', 'redirected pulls', 'generate with --mesh, or see docs/install/network.md'],
  ['sealed-variables', 'sealed variables', 'make the program refuse a value that is still sealed'],
  [
    'mesh',
    'traffic outside the mesh',
    'generate with --mesh, or use TLS with the pod’s certificate',
  ],
  ['log-readers', 'readers of logs', ''],
  ['mesh-exception', 'mesh exceptions', 'remove what is not needed, and use TLS for the rest'],
];

const MINOR: readonly Row[] = [
  ['exec', 'probe and hook commands', 'make sure that they are harmless at any time'],
  ['logs', 'Witan’s logs', '', /output of (?:witan-[a-z-]+(?:, |$))+$/],
  ['logs', 'container output', 'log no secrets, or remove the container from witan.dev/logs'],
  ['volume-keys', 'volume rollback', 'keep backups, and check freshness in the application'],
  ['floor-keeper', 'floor keeper', 'add a floor keeper (docs/operate/floor-keeper.md)'],
  [
    'builds',
    'earlier Coordinator builds',
    'after retiring a build, generate with --refuse-retired',
  ],
  ['mesh', 'network probes', 'make sure that they have no side effects', /^anyone can trigger /],
  ['files', 'service account tokens', 'set automountServiceAccountToken: false', ONLY_TOKEN],
  ['gpu', 'limits of GPU attestation', '', /DevTools|revocation/],
  ['container-runtime', 'CRI-O', ''],
  ['infrastructure', 'network and clock', ''],
];

/** `witan generate` does not write the Coordinators' pods. */
const FOR_COORDINATORS: Readonly<Record<string, string>> = {
  policy: 'install them on real hardware, or update them with witan upgrade',
  'own-containers': 'replace the Coordinators with witan upgrade',
  images: 'run witan upgrade with images that are pinned by digest',
  binding: 'install with --owner',
};

const ROWS: Readonly<Record<Severity, readonly Row[]>> = {
  missing: MISSING,
  exposed: EXPOSED,
  minor: MINOR,
  ok: [
    ['grants', 'granted secrets', ''],
    ['deployers', 'deploy keys', ''],
    ['acpi', 'no ACPI code', ''],
    ['default-policy', 'closed guest', ''],
    ['replicas', 'attested replicas', ''],
    ...MISSING.map(([id, label]): Row => [id, label, '']),
  ],
};
const SEVERITIES: readonly Severity[] = ['missing', 'exposed', 'minor', 'ok'];

/** An id that is not listed comes first in the highest severity of its level. */
export function kindOf(item: Protection): Omit<Kind, 'items'> & { rank: number } {
  const { id, level, text, subjects } = item;
  const isOfCoordinators = subjects.every((one) => one.startsWith(COORDINATORS));
  const own = level === 'missing' && isOfCoordinators ? FOR_COORDINATORS[id] : undefined;
  const highest: Severity = level === 'host' ? 'exposed' : level;
  for (const severity of level === 'host' ? (['minor', highest] as const) : [highest]) {
    const rank = ROWS[severity].findIndex(
      ([known, , , pattern]) => known === id && (pattern?.test(text) ?? true),
    );
    const [, label, remedy = ''] = ROWS[severity][rank] ?? [];
    if (label !== undefined) return { severity, label, remedy: own ?? remedy, rank };
  }
  return { severity: highest, label: id, remedy: '', rank: -1 };
}

/** Groups items by kind, the most harmful first. */
export function kindsOf(items: readonly Protection[]): readonly Kind[] {
  const groups = Map.groupBy(items, (item) => {
    const { label, remedy } = kindOf(item);
    return `${item.level} ${label} ${remedy}`;
  });
  return [...groups.values()]
    .flatMap((same) => same.slice(0, 1).map((first) => ({ ...kindOf(first), items: same })))
    .toSorted(
      (one, other) =>
        SEVERITIES.indexOf(one.severity) - SEVERITIES.indexOf(other.severity) ||
        one.rank - other.rank,
    );
}
