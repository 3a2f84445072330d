/**
 * Settings from the host: names, addresses and a directory. They are untrusted: a wrong slot or
 * address affects only availability. Security settings are in the measured initdata (initdata.ts).
 */
import { durationSeconds, IdError, slotName, type SlotName, type ErrorFields } from '@witan/core';
import {
  allowsOldTdxKernel,
  ENDORSEMENT_USAGE,
  parseFlags,
  type EndorsementSettings,
} from '@witan/evidence';
import { CoordinatorError } from './errors.ts';

/** The Coordinator's settings from flags and environment variables. */
export interface CoordinatorConfig {
  /** The slot that this process fills. */
  readonly slot: SlotName;
  /** Listen address. Port 0 selects a free port. */
  readonly listen: { readonly host: string; readonly port: number };
  /** Plain HTTP listen address for health probes and metrics; absent if disabled. */
  readonly operators?: { readonly host: string; readonly port: number };
  /** HTTPS listen address of the key broker; absent if disabled. */
  readonly keyBroker?: { readonly host: string; readonly port: number };
  /** host:port of every slot, this one included; empty where there is a pattern. */
  readonly peers: ReadonlyMap<SlotName, string>;
  /** host:port with `{slot}` for the name: the address of every measured slot. */
  readonly peerPattern?: string;
  /** Directory for the sealed journal. */
  readonly dataDirectory: string;
  /** File with the measured initdata. */
  readonly initdataFile: string;
  readonly logLevel: string;
  /** `ID[:TOKEN]` of a backup whose upload needs no signature. Owners' shares still decide. */
  readonly restoreBackup?: string;
  /**
   * Maximum time that shutdown waits for the cluster to have quorum without this replica, in ms.
   */
  readonly stopWaitMs: number;
  /** Sources of the endorsements that evidence does not include. */
  readonly endorsements: EndorsementSettings;
  /** The one trusted setting here: the agent policy pins its environment variable. */
  readonly allowOldTdxKernel?: true;
}

/** Text of `--help`. */
export const COORDINATOR_USAGE: string = `Usage: witan-coordinator --slot NAME --listen HOST:PORT
         --peer NAME=HOST:PORT --data DIR [options]

Runs one Coordinator replica. Settings may also come from the environment.
SECONDS is a number, or a duration such as 5m.

  --slot NAME            slot that this process fills            (WITAN_SLOT)
  --listen HOST:PORT     where to listen                         (WITAN_LISTEN)
  --peer NAME=HOST:PORT  address of a slot; once for each slot   (WITAN_PEERS, a list)
  --peer HOST:PORT       or one for all, with {slot} for the name: {slot}.witan-peers:7070
  --data DIR             directory for the sealed journal        (WITAN_DATA)
  --initdata FILE        measured configuration                  (WITAN_INITDATA)
  --operators HOST:PORT  answer probes and monitoring over HTTP  (WITAN_OPERATORS, default nowhere)
  --key-broker HOST:PORT serve the key broker (KBS) protocol     (WITAN_KEY_BROKER, default off)
  --stop-wait SECONDS    wait before a stop until it is safe     (WITAN_STOP_WAIT, default 0)
  --restore-backup ID    accept this backup without a signature  (WITAN_RESTORE_BACKUP)
                         as ID:TOKEN, only from an upload with that token
  --log-level LEVEL      debug, info, warn or error              (WITAN_LOG_LEVEL, default info)
  --help                 show this text

${ENDORSEMENT_USAGE}

WITAN_ALLOW_OLD_TDX_KERNEL=true starts on TDX before Linux 6.16, where the host can swap initdata.

Exit codes: 0 stopped as asked, 1 failed, 2 wrong settings, 4 replaced by a later incarnation.

Example:
  witan-coordinator --slot witan-0 --listen 0.0.0.0:7070 \\
    --peer witan-0=witan-0.witan:7070 --peer witan-1=witan-1.witan:7070 \\
    --peer witan-2=witan-2.witan:7070 --data /var/lib/witan --initdata /run/witan/initdata.json
`;

const OPTIONS = {
  slot: { type: 'string', variable: 'WITAN_SLOT' },
  listen: { type: 'string', variable: 'WITAN_LISTEN' },
  peer: { type: 'string', multiple: true, variable: 'WITAN_PEERS' },
  data: { type: 'string', variable: 'WITAN_DATA' },
  initdata: { type: 'string', variable: 'WITAN_INITDATA' },
  'log-level': { type: 'string', variable: 'WITAN_LOG_LEVEL' },
  'stop-wait': { type: 'string', variable: 'WITAN_STOP_WAIT' },
  'restore-backup': { type: 'string', variable: 'WITAN_RESTORE_BACKUP' },
  operators: { type: 'string', variable: 'WITAN_OPERATORS' },
  'key-broker': { type: 'string', variable: 'WITAN_KEY_BROKER' },
} as const;

const STOP_WAIT_SECONDS_MAX = 3600;
const LOG_LEVELS = ['debug', 'info', 'warn', 'error'];

/**
 * @param argv command-line arguments, without the program name
 * @returns undefined if help was requested
 * @throws CoordinatorError COORDINATOR_USAGE
 */
export function parseConfig(
  argv: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): CoordinatorConfig | undefined {
  // By default only the vendor's expiry applies, so that an outage stops no cluster earlier.
  const maximumAge = { WITAN_ENDORSEMENTS_MAX_AGE: env['WITAN_ENDORSEMENTS_MAX_AGE'] || '3650' };
  const values = parseFlags(OPTIONS, argv, { ...env, ...maximumAge }, refuse);
  if (values === undefined) return undefined;
  const given = (name: 'slot' | 'listen' | 'data' | 'initdata'): string => {
    const value = values[name];
    if (value === undefined || value === '')
      throw usage(`--${name}`, `a value, or ${OPTIONS[name].variable}`, '');
    return value;
  };
  const slot = readSlot('--slot', given('slot'));
  const addresses = readPeers(values.peer ?? []);
  if (addresses.peerPattern === undefined && !addresses.peers.has(slot)) {
    throw usage('--peer', `an address for ${slot} itself`, [...addresses.peers.keys()].join());
  }
  const logLevel = values['log-level'] ?? 'info';
  if (!LOG_LEVELS.includes(logLevel)) throw usage('--log-level', LOG_LEVELS.join(', '), logLevel);
  const operators = values.operators ?? '';
  const keyBroker = values['key-broker'] ?? '';
  const restoreBackup = values['restore-backup']?.trim() ?? '';
  if (!/^([0-9a-f]{64}(:[0-9a-f]{32})?)?$/.test(restoreBackup)) {
    const expected = 'an ID of 64 hex digits, optionally with a colon and a token of 32';
    throw usage('--restore-backup', expected, `${restoreBackup.length} other characters`);
  }
  return {
    slot,
    listen: readAddress('--listen', given('listen')),
    ...(operators === '' ? {} : { operators: readAddress('--operators', operators) }),
    ...(keyBroker === '' ? {} : { keyBroker: readAddress('--key-broker', keyBroker) }),
    ...addresses,
    dataDirectory: given('data'),
    initdataFile: given('initdata'),
    logLevel,
    ...(restoreBackup !== '' && { restoreBackup }),
    stopWaitMs: readSeconds(values['stop-wait'] ?? '0'),
    endorsements: values.endorsements,
    ...(allowsOldTdxKernel(env) && { allowOldTdxKernel: true }),
  };
}

function readSeconds(text: string): number {
  const seconds = durationSeconds(text) ?? Number(text);
  if (seconds >= 0 && seconds <= STOP_WAIT_SECONDS_MAX && text !== '') return seconds * 1000;
  throw usage('--stop-wait', `0 to ${STOP_WAIT_SECONDS_MAX} seconds`, text);
}

const SLOT_PLACE = '{slot}';

/**
 * Expands the peer pattern, if there is one, into an address for each slot.
 *
 * @param slots the slots of the measured configuration
 * @throws CoordinatorError COORDINATOR_USAGE
 */
export function withAddresses(
  config: CoordinatorConfig,
  slots: readonly SlotName[],
): CoordinatorConfig {
  const { peerPattern: pattern, slot: own } = config;
  if (pattern === undefined) return config;
  if (!slots.includes(own)) {
    const message = 'the measured configuration lists no such slot; owners add slots, not the host';
    const fields = { option: '--slot', expected: slots.join(), found: own };
    throw new CoordinatorError('COORDINATOR_USAGE', message, { fields });
  }
  const peers = new Map(slots.map((slot) => [slot, pattern.replaceAll(SLOT_PLACE, slot)]));
  return { ...config, peers };
}

function readPeers(items: readonly string[]): Pick<CoordinatorConfig, 'peers' | 'peerPattern'> {
  const peers = new Map<SlotName, string>();
  const unnamed = items.find((item) => !item.includes('='));
  if (unnamed !== undefined) {
    const expected = `NAME=HOST:PORT for each slot, or one HOST:PORT with ${SLOT_PLACE}`;
    const isPattern = items.length === 1 && unnamed.includes(SLOT_PLACE);
    if (!isPattern) throw usage('--peer', expected, items.join());
    readAddress('--peer', unnamed.replaceAll(SLOT_PLACE, 'slot'));
    return { peers, peerPattern: unnamed };
  }
  for (const item of items) {
    const [name = '', address = ''] = item.split('=', 2);
    const slot = readSlot('--peer', name);
    if (peers.has(slot)) throw usage('--peer', 'each slot once', slot);
    readAddress('--peer', address);
    peers.set(slot, address);
  }
  return { peers };
}

function readSlot(option: string, value: string): SlotName {
  try {
    return slotName(value);
  } catch (error) {
    if (!(error instanceof IdError)) throw error;
    throw usage(option, 'a slot name (DNS label)', value);
  }
}

function readAddress(option: string, value: string): { host: string; port: number } {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^:\s{}]+)):(\d{1,5})$/.exec(value);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  if (host === undefined || port > 65_535) throw usage(option, 'HOST:PORT', value);
  return { host, port };
}

function usage(option: string, expected: string, found: string): CoordinatorError {
  return refuse({ fields: { option, expected, found } });
}

function refuse(details: { cause: unknown } | { fields: ErrorFields }): CoordinatorError {
  const message = 'cause' in details ? 'invalid arguments' : 'invalid setting';
  return new CoordinatorError('COORDINATOR_USAGE', message, details);
}
