/**
 * Finds the host names in a pod's commands, variables and mounted ConfigMaps. Secrets are not
 * read, because the result is published.
 */
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import { mapIn, textIn, type ConfidentialPod } from '../objects/pods.ts';
import type { FindContents } from '../policy/contents.ts';

/** A host name in a pod's settings. */
export interface Mention<Found> {
  /** What the name means. */
  readonly found: Found;
  /** The port that is written with the name. */
  readonly port: number | undefined;
  /** Ports that a neighboring setting or the URL's scheme suggests, the likeliest first. */
  readonly hints: readonly number[];
  /** False for a bare name, which may also be a label for logs or traces. */
  readonly isAddress: boolean;
}

/** Stands for a variable whose value is not known. It is valid in a host name. */
export const UNKNOWN_VALUE: string = '0variable0';

/** A value, with the variable, option or file that it belongs to. */
interface Setting {
  readonly key: string;
  readonly text: string;
}

/** A host name with an optional port, and what precedes it in a URL or an option. */
const ADDRESS = /(\/\/|@|=|^|(?<![\w./-]))([a-z0-9][a-z0-9.-]{0,252})(?::([0-9]{1,5}))?(?![\w.-])/g;
const VARIABLE = /\$(?:\((\w{1,63})\)|\{(\w{1,63})[^}\n]{0,63}\}|([A-Z_][A-Z0-9_]{0,62}))/g;
const SERVICE_VARIABLE = /\b([A-Z0-9][A-Z0-9_]{0,62})_SERVICE_HOST\b/g;
const SRV_PREFIX = /_[a-z0-9-]{1,63}\._tcp\./g;
const HOST_WORDS = 'host|hostname|addr|address|addresse|server|endpoint|url|uri|seed|peer|node';
const ROLE_WORDS = 'member|join|broker|master|primary|replicaof|upstream';
/** The key before a host name. The group is what it has in common with the key of the port. */
const HOST_KEY = new RegExp(
  `([\\w.-]*?)(?:${HOST_WORDS}|${ROLE_WORDS})s?["']?[:=\\s][\\s["'=-]*$`,
  'i',
);
const PORT_SETTING = /port\w{0,16}["']?[:=\s][\s"'=]{0,8}([0-9]{1,5})\b/gi;
const SCHEME = /([a-z][a-z0-9]*)(?:\+[a-z]+)?:\/\/(?:[^\s/]*@)?$/;
const CONTEXT_CHARACTERS = 160;
const PROBES = ['startupProbe', 'readinessProbe', 'livenessProbe'];
const HOOKS = ['postStart', 'preStop'];
const SCHEME_PORTS: ReadonlyMap<string, number> = new Map(
  Object.entries({
    http: 80,
    ws: 80,
    https: 443,
    wss: 443,
    ldap: 389,
    ldaps: 636,
    smtp: 25,
    mqtt: 1883,
    postgres: 5432,
    postgresql: 5432,
    mysql: 3306,
    mariadb: 3306,
    mongodb: 27_017,
    redis: 6379,
    rediss: 6379,
    valkey: 6379,
    amqp: 5672,
    amqps: 5671,
    nats: 4222,
  }),
);

/** @param resolve what a host name means; undefined for a name of no interest */
export function mentionsOf<Found>(
  { spec }: ConfidentialPod,
  contents: FindContents,
  resolve: (host: string) => Found | undefined,
): readonly Mention<Found>[] {
  const given = settingsOf(spec, contents);
  const values = new Map(given.map(({ key, text }) => [key, text]));
  const settings = given.map(({ key, text }) => ({ key, text: expanded(text, values) }));
  const all = settings.map(({ key, text }) => `${key}=${text}`).join('\n');
  let ports: ReturnType<typeof portSettings> | undefined;
  const portsIn = (near: string, stem: string): readonly number[] =>
    (stem === '' ? portSettings(near) : (ports ??= portSettings(all)))
      .filter(({ before }) => (stem === '' ? !/\w$/.test(before) : before.endsWith(stem)))
      .map(({ port }) => port);
  return settings.flatMap(({ key, text }) =>
    [...text.matchAll(ADDRESS)].flatMap((match): Mention<Found>[] => {
      const { 0: whole, 1: lead = '', 2: host = '', 3: digits, index } = match;
      const found = resolve(host.replace(/\.$/, ''));
      if (found === undefined) return [];
      const [start, end] = [index + lead.length, index + whole.length];
      const line = `${key}=${text.slice(Math.max(0, start - CONTEXT_CHARACTERS), start)}`;
      const [before, after] = [
        line.slice(-CONTEXT_CHARACTERS),
        text.slice(end, end + CONTEXT_CHARACTERS),
      ];
      const stem = HOST_KEY.exec(before)?.[1]?.toLowerCase();
      const next = /^ +([0-9]{2,5})\b/.exec(after)?.[1];
      const isAddress = digits !== undefined || lead === '//' || lead === '@';
      const isValue = (index === 0 || lead === '=') && end === text.length;
      if (!isAddress && !isValue && !host.includes('.') && (stem ?? next) === undefined) return [];
      const hints = [
        ...(next === undefined ? [] : [Number(next)]),
        ...(stem === undefined ? [] : portsIn(isValue ? all : `${after}\n${before}`, stem)),
        ...[SCHEME_PORTS.get(SCHEME.exec(before)?.[1] ?? '') ?? []].flat(),
      ];
      return [{ found, port: digits === undefined ? undefined : Number(digits), hints, isAddress }];
    }),
  );
}

/** The Services whose `NAME_SERVICE_HOST` variables the pod refers to. */
export function linkedServices(
  { spec }: ConfidentialPod,
  contents: FindContents,
): readonly string[] {
  const found = settingsOf(spec, contents).flatMap(({ text }) => [
    ...text.matchAll(SERVICE_VARIABLE),
  ]);
  return [...new Set(found.map(([, name = '']) => name.toLowerCase().replaceAll('_', '-')))];
}

/** Only short values are inserted, so the text cannot grow much. */
function expanded(text: string, values: ReadonlyMap<string, string>): string {
  const valueOf = (_whole: string, ...names: readonly unknown[]): string => {
    const value =
      values.get(names.slice(0, 3).find((name) => typeof name === 'string') ?? '') ?? '';
    return /^[\w.:/-]{1,128}$/.test(value) ? value : UNKNOWN_VALUE;
  };
  return text.replaceAll(VARIABLE, valueOf).replaceAll(SRV_PREFIX, '');
}

function portSettings(text: string): readonly { readonly before: string; readonly port: number }[] {
  return [...text.matchAll(PORT_SETTING)].map(({ 1: digits, index }) => ({
    before: text.slice(Math.max(0, index - CONTEXT_CHARACTERS), index).toLowerCase(),
    port: Number(digits),
  }));
}

function settingsOf(spec: Located<Fields>, contents: FindContents): readonly Setting[] {
  const listIn = (parent: Located<Fields>, key: string): readonly Located<Fields>[] =>
    optionalList(parent, key).map(asFields);
  const inConfigMap = (reference: Located<Fields>): readonly Setting[] => {
    const keys = [reference, ...listIn(reference, 'items')].flatMap(
      (one) => textIn(one, 'key') ?? [],
    );
    return [...(contents('ConfigMap', textIn(reference, 'name') ?? '', 'environment') ?? [])]
      .filter(([key]) => keys.length === 0 || keys.includes(key))
      .map(([key, bytes]) => ({ key, text: new TextDecoder().decode(bytes) }));
  };
  const ofContainer = (container: Located<Fields>): readonly Setting[] => {
    const handlers = [
      ...PROBES.map((key) => mapIn(container, key)),
      ...HOOKS.map((key) => mapIn(mapIn(container, 'lifecycle'), key)),
    ];
    const words = [
      ...['command', 'args'].flatMap((key) => optionalList(container, key)),
      ...handlers.flatMap((handler) => optionalList(mapIn(handler, 'exec'), 'command')),
    ];
    return [
      ...words.map(({ value }, at) => ({
        key: (at === 0 ? '' : String(words[at - 1]?.value)).slice(-CONTEXT_CHARACTERS),
        text: String(value),
      })),
      ...listIn(container, 'env').flatMap((entry) =>
        [
          { text: textIn(entry, 'value') ?? '' },
          ...inConfigMap(mapIn(mapIn(entry, 'valueFrom'), 'configMapKeyRef')),
        ].map(({ text }) => ({ key: textIn(entry, 'name') ?? '', text })),
      ),
      ...listIn(container, 'envFrom').flatMap((entry) => inConfigMap(mapIn(entry, 'configMapRef'))),
    ];
  };
  const mounted = listIn(spec, 'volumes')
    .flatMap((volume) => [volume, ...listIn(mapIn(volume, 'projected'), 'sources')])
    .flatMap((source) => inConfigMap(mapIn(source, 'configMap')));
  const containers = ['initContainers', 'containers'].flatMap((key) => listIn(spec, key));
  return [...mounted, ...containers.flatMap(ofContainer)];
}
