/**
 * Flags and environment variables. The host sets them, so they carry addresses and paths, but never
 * trust anchors.
 */
import { constants } from 'node:os';
import { isAbsolute } from 'node:path';
import { durationSeconds, type ErrorFields } from '@witan/core';
import {
  ENDORSEMENT_USAGE,
  parseFlags,
  type EndorsementSettings,
  type FlagValues,
} from '@witan/evidence';
import { InitializerError } from './errors.ts';

const GROUP_MAX = 0xffff_fffd;

/** The initializer's settings from flags and environment variables. */
export interface Settings {
  /** Overrides the endpoints of the initdata; empty for none. */
  readonly endpoints: readonly string[];
  readonly initdataFile: string;
  readonly outputDirectory: string;
  /** Group that may read key and secrets besides their owner; undefined for none. */
  readonly outputGroup: number | undefined;
  /** Directory that keeps the floor across restarts (I6); empty for one in the output. */
  readonly floorDirectory: string;
  /** Give up after this long; Infinity: never. */
  readonly timeoutMs: number;
  readonly once: boolean;
  /** Whether to write the launcher for containers with hidden output. */
  readonly launcher: boolean;
  /** Outside the mesh, whether to close the evidence service to the pod's applications. */
  readonly blocksEvidencePort: boolean;
  /** Whether to run as the volume sidecar instead of fetching credentials. */
  readonly volumes: boolean;
  /** Whether to run as the log sidecar. */
  readonly logs: boolean;
  /** Renewal mode: `own` renews this process's credentials, `only` those that another wrote. */
  readonly renew: 'no' | 'own' | 'only';
  /** Interval for polling the cluster for changes, in milliseconds. */
  readonly checkMs: number;
  /** File that exists while the written certificate is valid; empty for none. */
  readonly readyFile: string;
  /** Files of another process that must exist before the initializer exits. */
  readonly waitFor: readonly string[];
  readonly reload: Reload;
  /** Socket of the SPIFFE Workload API; empty for none. */
  readonly workloadApi: string;
  /** Loopback port of the transit API; undefined for none. */
  readonly transitPort: number | undefined;
  /** Sources of the endorsements that evidence does not include. */
  readonly endorsements: EndorsementSettings;
}

/** The action to take after each change of the files. */
export interface Reload {
  /** File with the PID to signal; empty for none. */
  readonly pidFile: string;
  readonly signal: NodeJS.Signals;
  /** Program and arguments, run without a shell; empty for none. */
  readonly command: readonly string[];
}

/** Text of `--help`. */
export const INITIALIZER_USAGE: string = `Usage: witan-initializer [options]

Attests this pod to the Coordinators, then writes its certificate, key, trust anchors and secrets.
SECONDS is a number, or a duration such as 5m.

  --output DIR          write the files to this directory (WITAN_OUTPUT; default: /witan)
  --group ID            let this group, by number, read the key and the secrets too
                        (WITAN_OUTPUT_GROUP; default: only the user of this process)
  --initdata FILE       measured initdata of the pod (WITAN_INITDATA; required)
  --endpoint HOST:PORT  Coordinator to ask; repeatable (WITAN_ENDPOINTS, separated by commas;
                        default: those in the initdata)
  --floor DIR           record the pod's cluster and its newest state here, and refuse any other
                        or older one (WITAN_FLOOR; default: .cluster in the output directory)
  --timeout SECONDS     give up after this many seconds (WITAN_TIMEOUT; default: never)
  --once                try once instead of waiting until the cluster accepts this pod
  --launcher            also write the launchers, which check /etc/hosts or discard output
                        before they run a program (WITAN_LAUNCHER=true)
  --block-evidence-port outside the mesh: close the guest's evidence service on port 8006 to
                        the pod's applications; needs root and NET_ADMIN
  --renew               keep running and renew the files (WITAN_RENEW=true)
  --renew-only          wait until another initializer has succeeded, then keep running and
                        renew its files (WITAN_RENEW=only)
  --volumes             run as the sidecar that mounts the pod's encrypted volumes, and write
                        no credentials (WITAN_VOLUMES=true)
  --logs                run as the sidecar that encrypts the other containers' output; needs
                        no initdata (WITAN_LOGS=true)
  --check SECONDS       poll interval of --volumes, and of a renewer whose Coordinators do not
                        push changes, 1 to 86400 seconds (WITAN_CHECK; default: 60)
  --ready-file FILE     with --renew or --renew-only: keep this file while the certificate is
                        valid, and only then (WITAN_READY_FILE; default: none)
  --wait-for FILE       after writing the files, wait until this one exists, such as the
                        renewer's socket; repeatable (WITAN_WAIT_FOR; default: none)
  --reload-pid-file FILE, --reload-signal NAME
                        with --renew or --renew-only: after each change of the files send a signal
                        to the process whose number this file holds (WITAN_RELOAD_PID_FILE,
                        WITAN_RELOAD_SIGNAL; default: none, HUP)
  --reload-command JSON with --renew or --renew-only: after each change run this program, a list
                        like '["nginx", "-s", "reload"]'; no shell is involved
                        (WITAN_RELOAD_COMMAND; default: none)
  --workload-api SOCKET with --renew or --renew-only: serve the SPIFFE Workload API here, to
                        whoever may read the key (WITAN_WORKLOAD_API; default: nowhere)
  --transit-port PORT   with --renew or --renew-only: serve the transit API for Vault's
                        auto-unseal on 127.0.0.1:PORT (WITAN_TRANSIT_PORT; default: none)
  --help                show this text

${ENDORSEMENT_USAGE}

Exit codes:
  0  the files were written
  1  gave up: no Coordinator answered in time, or the files could not be written
  2  a setting, the initdata or a mounted file is wrong
  3  with --once: the Coordinator refused this pod, or was not trusted;
     with --volumes: a disk was refused, or another pod has taken a volume

Example:
  witan-initializer --output /witan --endpoint witan.witan.svc:7070
`;

const OPTIONS = {
  output: { type: 'string', variable: 'WITAN_OUTPUT' },
  group: { type: 'string', variable: 'WITAN_OUTPUT_GROUP' },
  initdata: { type: 'string', variable: 'WITAN_INITDATA' },
  endpoint: { type: 'string', multiple: true, variable: 'WITAN_ENDPOINTS' },
  floor: { type: 'string', variable: 'WITAN_FLOOR' },
  timeout: { type: 'string', variable: 'WITAN_TIMEOUT' },
  once: { type: 'boolean' },
  launcher: { type: 'boolean', variable: 'WITAN_LAUNCHER' },
  'block-evidence-port': { type: 'boolean' },
  volumes: { type: 'boolean', variable: 'WITAN_VOLUMES' },
  logs: { type: 'boolean', variable: 'WITAN_LOGS' },
  renew: { type: 'boolean' },
  'renew-only': { type: 'boolean' },
  check: { type: 'string', variable: 'WITAN_CHECK' },
  'workload-api': { type: 'string', variable: 'WITAN_WORKLOAD_API' },
  'transit-port': { type: 'string', variable: 'WITAN_TRANSIT_PORT' },
  'ready-file': { type: 'string', variable: 'WITAN_READY_FILE' },
  'wait-for': { type: 'string', multiple: true, variable: 'WITAN_WAIT_FOR' },
  'reload-pid-file': { type: 'string', variable: 'WITAN_RELOAD_PID_FILE' },
  'reload-signal': { type: 'string', variable: 'WITAN_RELOAD_SIGNAL' },
  'reload-command': { type: 'string', variable: 'WITAN_RELOAD_COMMAND' },
} as const;

/**
 * @returns undefined when help was asked for
 * @throws InitializerError INITIALIZER_USAGE
 */
export function parseSettings(
  argv: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): Settings | undefined {
  const values = parseFlags(OPTIONS, argv, env, refuse);
  if (values === undefined) return undefined;
  const initdataFile = values.initdata ?? '';
  if (initdataFile === '' && values.logs !== true)
    throw usage('--initdata', 'the path of the initdata, here or in WITAN_INITDATA', '');
  const renew = readRenewal(values, env['WITAN_RENEW'] ?? '');
  return {
    endpoints: values.endpoint ?? [],
    initdataFile,
    outputDirectory: values.output ?? '/witan',
    outputGroup: readGroup(values.group ?? ''),
    floorDirectory: values.floor ?? '',
    timeoutMs: readTimeout(values.timeout),
    once: values.once ?? false,
    launcher: values.launcher ?? false,
    blocksEvidencePort: values['block-evidence-port'] ?? false,
    volumes: values.volumes ?? false,
    logs: values.logs ?? false,
    waitFor: values['wait-for'] ?? [],
    renew,
    checkMs: readCheck(values.check ?? '60'),
    ...readAnnouncements(values, renew),
    endorsements: values.endorsements,
  };
}

function readGroup(text: string): number | undefined {
  if (text === '') return undefined;
  // The last two ids mean "no change" and "unknown group" to the kernel.
  if (/^[0-9]{1,10}$/.test(text) && Number(text) <= GROUP_MAX) return Number(text);
  throw usage('--group', `the number of a group, 0 to ${GROUP_MAX}`, text);
}

/** For compatibility, any other value of the environment variable disables renewal. */
function readRenewal(
  options: { readonly renew?: boolean | undefined; readonly 'renew-only'?: boolean | undefined },
  text: string,
): Settings['renew'] {
  if (options['renew-only'] === true || (options.renew === undefined && text === 'only')) {
    return 'only';
  }
  return options.renew === true || text === 'true' ? 'own' : 'no';
}

function readCheck(text: string): number {
  const seconds = durationSeconds(text) ?? Number(text);
  const fits = text !== '' && seconds >= 1 && seconds <= 86_400;
  if (!fits) throw usage('--check', '1 to 86400 seconds', text);
  return seconds * 1000;
}

type Announcements = Pick<Settings, 'workloadApi' | 'transitPort' | 'readyFile' | 'reload'>;

/** Reads the notification settings, which need a process that keeps running. */
function readAnnouncements(
  values: FlagValues<typeof OPTIONS>,
  renew: Settings['renew'],
): Announcements {
  const read = (option: keyof typeof OPTIONS): string => {
    const text = String(values[option] ?? '');
    if (text === '' || renew !== 'no') return text;
    throw usage(`--${option}`, '--renew or --renew-only beside it', text);
  };
  const path = (option: keyof typeof OPTIONS): string => {
    const text = read(option);
    if (text === '' || isAbsolute(text)) return text;
    throw usage(`--${option}`, 'an absolute path', text);
  };
  return {
    workloadApi: path('workload-api'),
    transitPort: readPort(read('transit-port')),
    readyFile: path('ready-file'),
    reload: {
      pidFile: path('reload-pid-file'),
      signal: readSignal(read('reload-signal')),
      command: readCommand(read('reload-command')),
    },
  };
}

function readPort(text: string): number | undefined {
  if (text === '') return undefined;
  if (/^[1-9][0-9]{0,4}$/.test(text) && Number(text) <= 65_535) return Number(text);
  throw usage('--transit-port', 'a port from 1 to 65535', text);
}

function readSignal(text: string): NodeJS.Signals {
  if (text === '') return 'SIGHUP';
  const wanted = `SIG${text.replace(/^SIG/, '')}`;
  const name = Object.keys(constants.signals).find((known) => known === wanted);
  if (name !== undefined) return name as NodeJS.Signals;
  throw usage('--reload-signal', 'the name of a signal, such as HUP or USR1', text);
}

function readCommand(text: string): readonly string[] {
  if (text === '') return [];
  const isText = (part: unknown): part is string => typeof part === 'string';
  try {
    const parts: unknown = JSON.parse(text);
    if (Array.isArray(parts) && parts.every(isText) && parts[0] !== undefined && parts[0] !== '')
      return parts;
  } catch {
    // Invalid JSON gets the same error as JSON of the wrong shape.
  }
  throw usage('--reload-command', 'a program and its arguments as a JSON list of texts', text);
}

function readTimeout(text: string | undefined): number {
  if (text === undefined || text === '') return Number.POSITIVE_INFINITY;
  const seconds = durationSeconds(text) ?? Number(text);
  if (seconds > 0 && Number.isFinite(seconds)) return seconds * 1000;
  throw usage('--timeout', 'a number of seconds greater than 0', text);
}

function usage(option: string, expected: string, found: string): InitializerError {
  return refuse({ fields: { option, expected, found } });
}

function refuse(details: { cause: unknown } | { fields: ErrorFields }): InitializerError {
  const message =
    'cause' in details
      ? 'an argument is unknown or lacks its value; see --help'
      : 'a setting has an invalid value; see --help';
  return new InitializerError('INITIALIZER_USAGE', message, details);
}
