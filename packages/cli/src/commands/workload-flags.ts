/** The flags of `witan generate` that other commands and `--config` also take. */
import { CONTAINER_RUNTIMES } from '@witan/kubernetes/settings';
import { repeatable, type Flags, type RunContext } from './define.ts';
import { CONFIG_DIR, VERBOSE } from './flags.ts';
import type { GenerateOptions, GenerateSettings } from '../generator/generate.ts';

/** Flags that `deploy` and `helm` share with `generate`. */
export const WORKLOAD_SETTINGS: Flags = {
  '--config <file>': 'YAML file with default options and settings for workloads',
  '--application <name>': 'application of these workloads; witan set replaces only its own',
  '--adopt': 'take over workloads of no application, or of one that was removed',
  '--share-secret <name>': repeatable('secret that another application also uses'),
  '--allow-downgrade': 'allow a retired build, a removed owner, or a weaker guest or platform',
  '--threshold <n>': 'number of owners who must approve an update (default: 1)',
  '--recovery-owner <file>': repeatable('public key of an owner who only holds a recovery share'),
  '--recovery-threshold <n>': 'number of shares that recover the cluster (default: a majority)',
  '--no-shares': 'do not give recovery shares to the owners of --owner',
  '--runtime-class <name>': 'runtime class for all confidential pods (default: their own)',
  '--container-runtime <name>': {
    help: 'container runtime of the nodes (default: that of the Coordinators)',
    choices: CONTAINER_RUNTIMES,
  },
  '--all': 'make all pods confidential, except Helm tests',
  '--lock <file>': 'file with the digests of image tags (default: witan.lock)',
  '--resolve-tags': 'look up all image tags in their registries, and update the lock file',
  '--kubernetes <version>':
    'version of the cluster; 1.29 or later enables native sidecars (default: unknown)',
  '--coordinator-endpoint <host:port>': repeatable('Coordinator that the pods connect to'),
  '--key-broker <name:port>':
    'key broker for private and encrypted images (default: from the reference values)',
  '--pin-cluster <id>':
    'make the pods accept only this verified cluster (default: any whose first manifest ' +
    'the owners approved)',
  '--new-cluster <id>':
    'make the pods accept only this cluster, whose first manifest is being generated',
  '--any-cluster': 'let the pods accept any genuine cluster, even one of the host’s',
  '--refuse-retired':
    'with --keep: make new pods refuse the Coordinator builds and owners that it no ' +
    'longer lists',
  ...CONFIG_DIR,
  '--initializer-image <image>': 'initializer image (default: the one of this build)',
  '--registry <prefix>':
    'registry and path to which the images of this build were pushed (default: as installed)',
  '--image-configurations <file>':
    'JSON file with the images’ configurations (default: ask the registries)',
  '--no-policy': 'generate no guest policy: the host can then run any program in the pods',
  '--token-issuer <url>': 'issuer of JWT-SVIDs, or "" for none (default: that of --keep)',
  '--gpu-values <file>': 'attest the pods’ GPUs; see witan evidence gpu-values',
  '--mesh': 'put all confidential pods in the service mesh (needs Kubernetes 1.29)',
  '--application-calls':
    'let the meshed pods call each other at any port, until witan calls tighten',
  '--no-application-calls': 'allow only the calls that annotations list',
  ...VERBOSE,
  '--hold-secrets': 'keep the values of all Secrets from the host; see witan secret set',
  '--encrypt-logs': 'encrypt the containers’ output to the owners; see witan logs',
  '--log-reader <file>': repeatable('encrypt it to this public key instead'),
  '--strict': 'refuse images and volumes that the host could replace',
};

/** The flags of `generate`, without those for its input and output. */
export const RENDER_FLAGS: Flags = {
  '--reference-values <file>':
    'expected measurements (default: witan-reference-values.json, else those of the context)',
  '--owner <file>': repeatable('public key of an owner'),
  '--manifest-dir <dir>':
    'directory for the manifest if the deployment is printed (default: witan-made)',
  '--check': 'write no file; exit with code 1 if one would change',
  '--keep <manifest>': 'active manifest; keeps its reference values and owners',
  '--upgrade-done':
    'with --keep or --application: drop replaced reference values, because no old pod ' +
    'runs any more',
  '-n, --namespace <name>': 'namespace of objects that do not name one (default: default)',
  '-l, --selector <labels>': 'also make the pods with these labels confidential',
  ...WORKLOAD_SETTINGS,
};

/** The flags of a command, with the defaults from the file of `--config`. */
export async function configuredOptions({ parsed }: RunContext): Promise<GenerateOptions> {
  const { withConfigFile } = await import('./config-file.ts');
  return await withConfigFile(parsed, { file: [], ...parsed.opts<GenerateSettings>() });
}
