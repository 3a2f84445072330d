/**
 * Settings of the sealing provider (auto-unseal). The addresses, CAs, key and auth method are
 * measured: a host that could choose them could have its own service wrap the seed or receive the
 * credential.
 */
import { X509Certificate } from 'node:crypto';
import { isObject } from '@witan/core';

/** A transit engine of Vault or OpenBao, and how a replica logs in there. */
export interface TransitSettings {
  readonly provider: 'vault-transit';
  /** 1 to 8 different origins, `https://host[:port]`. No other host is ever sent a request. */
  readonly addresses: readonly string[];
  /** PEM bundle of the only CAs trusted for the service's certificate. */
  readonly certificateAuthorities: string;
  /** Where the transit engine is mounted. */
  readonly mount: string;
  /** Name of a key with `derived=true`. */
  readonly key: string;
  /** Empty for none. */
  readonly namespace: string;
  readonly login: VaultLogin;
}

/** The auth method with which a replica obtains its token. */
export type VaultLogin = TokenLogin | JwtLogin | AppRoleLogin;

/** Reads a token from a file that another process may replace at any time. */
export interface TokenLogin {
  readonly method: 'token';
  readonly tokenFile: string;
}

/** JWT auth, with a Kubernetes service account token or any issuer that the service trusts. */
export interface JwtLogin {
  readonly method: 'kubernetes' | 'jwt';
  /** Where the auth method is mounted, below `auth/`. */
  readonly mount: string;
  readonly role: string;
  /** Exactly one of `jwtFile` and `jwtUrl` is set; it is reread at each login. */
  readonly jwtFile?: string;
  /** A service on the loopback interface of the guest, such as its attestation agent. */
  readonly jwtUrl?: string;
}

/** AppRole auth: a role id, which is not secret, and a secret id file reread at each login. */
export interface AppRoleLogin {
  readonly method: 'approle';
  readonly mount: string;
  readonly roleId: string;
  readonly secretIdFile: string;
}

/** An invalid setting and the reason. */
export interface SettingRefusal {
  /** Path below `sealing`; empty for the whole. */
  readonly field: string;
  readonly expected: string;
  readonly found: string;
}

type Fields = Readonly<Record<string, unknown>>;
/** A field's predicate and its description for errors. */
type Rule = readonly [isFine: (value: unknown) => boolean, expected: string];

const SEGMENT = /^(?!\.{1,2}$)[A-Za-z0-9_.-]{1,128}$/;
const PATH_SEGMENTS_MAX = 8;
const CERTIFICATES_MAX = 8;
const ADDRESSES_MAX = 8;
const SERVICE_ACCOUNT_TOKEN = '/var/run/secrets/kubernetes.io/serviceaccount/token';

const NAME: Rule = [(value) => isText(value, SEGMENT), 'a name of letters, digits and _.-'];
const PATH: Rule = [isPath, 'a path of letters, digits and _.-'];
const FILE: Rule = [(value) => isText(value, /^\/[^\0]{1,1024}$/), 'an absolute path'];

const RULES: Readonly<Record<string, Rule>> = {
  provider: [(value) => value === 'vault-transit', 'vault-transit or snp-derived-key'],
  address: [
    (value) => addressesIn(value) !== undefined,
    `https://host[:port], or a list of 1 to ${ADDRESSES_MAX} different ones`,
  ],
  certificateAuthorities: [areCertificates, `1 to ${CERTIFICATES_MAX} certificates in PEM`],
  mount: PATH,
  key: NAME,
  namespace: [(value) => value === '' || isPath(value), `${PATH[1]}, or nothing`],
};

const LOGIN_RULES: Readonly<Record<Exclude<VaultLogin['method'], 'token'>, typeof RULES>> = {
  kubernetes: { mount: PATH, role: NAME, jwtFile: FILE },
  jwt: { mount: PATH, role: NAME },
  approle: {
    mount: PATH,
    roleId: [(value) => isText(value, /^[\x21-\x7e]{1,256}$/), 'the id of the role'],
    secretIdFile: FILE,
  },
};

/** @returns the settings, or the first invalid one */
export function parseTransitSettings(value: unknown): TransitSettings | SettingRefusal {
  if (!isObject(value)) return { field: '', expected: 'an object', found: kindOf(value) };
  const { tokenFile, login: givenLogin, ...others } = value;
  const given: Fields = { mount: 'transit', namespace: '', ...others };
  const wrong = firstWrong(given, RULES, ['tokenFile', 'login']);
  if (wrong !== undefined) return wrong;
  if (givenLogin !== undefined && tokenFile !== undefined) {
    return { field: 'tokenFile', expected: 'either tokenFile or login', found: 'both' };
  }
  const login = givenLogin === undefined ? tokenLogin(tokenFile) : parseLogin(givenLogin);
  if ('field' in login) return login;
  return {
    provider: 'vault-transit',
    addresses: addressesIn(given['address']) ?? [],
    certificateAuthorities: text(given, 'certificateAuthorities'),
    mount: text(given, 'mount'),
    key: text(given, 'key'),
    namespace: text(given, 'namespace'),
    login,
  };
}

function tokenLogin(tokenFile: unknown): TokenLogin | SettingRefusal {
  const wrong = firstWrong({ tokenFile }, { tokenFile: [FILE[0], `${FILE[1]}, or login`] });
  return wrong ?? { method: 'token', tokenFile: String(tokenFile) };
}

function parseLogin(value: unknown): VaultLogin | SettingRefusal {
  const below = ({ field, ...why }: SettingRefusal): SettingRefusal => ({
    field: field === '' ? 'login' : `login.${field}`,
    ...why,
  });
  if (!isObject(value)) return below({ field: '', expected: 'an object', found: kindOf(value) });
  const { method, ...others } = value;
  if (method !== 'kubernetes' && method !== 'jwt' && method !== 'approle') {
    const expected = 'kubernetes, jwt or approle; for a token, tokenFile in place of login';
    return below({ field: 'method', expected, found: shown(method) });
  }
  const preset = method === 'kubernetes' ? { jwtFile: SERVICE_ACCOUNT_TOKEN } : {};
  const given: Fields = { mount: method, ...preset, ...others };
  const source = method === 'jwt' ? jwtSourceRules(given) : {};
  const wrong = firstWrong(given, { ...LOGIN_RULES[method], ...source });
  if (wrong !== undefined) return below(wrong);
  const mount = text(given, 'mount');
  if (method === 'approle') {
    const secretIdFile = text(given, 'secretIdFile');
    return { method, mount, roleId: text(given, 'roleId'), secretIdFile };
  }
  const role = text(given, 'role');
  return 'jwtUrl' in given
    ? { method, mount, role, jwtUrl: text(given, 'jwtUrl') }
    : { method, mount, role, jwtFile: text(given, 'jwtFile') };
}

/** A JWT comes from a file or from a service in the guest, never from both. */
function jwtSourceRules(given: Fields): typeof RULES {
  if (!('jwtUrl' in given)) return { jwtFile: [FILE[0], `${FILE[1]}, or jwtUrl`] };
  const jwtUrl: Rule = [isGuestUrl, 'http://127.0.0.1:port/path, a service in the guest'];
  if (!('jwtFile' in given)) return { jwtUrl };
  return { jwtUrl, jwtFile: [() => false, 'either jwtFile or jwtUrl'] };
}

/** @param others fields that are checked elsewhere */
function firstWrong(
  given: Fields,
  rules: typeof RULES,
  others: readonly string[] = [],
): SettingRefusal | undefined {
  const known = Object.keys(rules);
  const unknown = Object.keys(given).find((name) => !known.includes(name));
  if (unknown !== undefined) {
    const expected = `one of ${[...known, ...others].join(', ')}`;
    // The value stays out of the error, because a secret may have been put here by mistake.
    return { field: unknown, expected, found: 'an unknown field' };
  }
  for (const [field, [isFine, expected]] of Object.entries(rules)) {
    if (!isFine(given[field])) return { field, expected, found: shown(given[field]) };
  }
  return undefined;
}

function text(given: Fields, name: string): string {
  return String(given[name]);
}

function kindOf(value: unknown): string {
  if (value === undefined) return 'nothing';
  return Array.isArray(value) ? 'a list' : `a value of type ${typeof value}`;
}

/** Describes an invalid value without printing a URL's password or a certificate. */
function shown(value: unknown): string {
  if (typeof value !== 'string') return kindOf(value);
  return /^[A-Za-z0-9_.:/-]{1,80}$/.test(value) ? value : 'a text of another form';
}

function isText(value: unknown, form: RegExp): value is string {
  return typeof value === 'string' && form.test(value);
}

function addressesIn(value: unknown): readonly string[] | undefined {
  const list: readonly unknown[] = Array.isArray(value) ? value : [value];
  const origins = list.map(originOf);
  const found = origins.filter((origin) => origin !== undefined);
  const isFine = found.length === list.length && new Set(found).size === found.length;
  return isFine && found.length > 0 && found.length <= ADDRESSES_MAX ? found : undefined;
}

function originOf(value: unknown): string | undefined {
  const url = typeof value === 'string' ? URL.parse(value) : null;
  if (url?.protocol !== 'https:') return undefined;
  // An origin leaves out the default port.
  const forms = [url.origin, `https://${url.hostname}:${url.port || '443'}`];
  return forms.includes(String(value).replace(/\/$/, '')) ? url.origin : undefined;
}

/** Requires an IP address, because the host could answer a DNS lookup. */
function isGuestUrl(value: unknown): boolean {
  const url = typeof value === 'string' ? URL.parse(value) : null;
  return url?.protocol === 'http:' && url.hostname === '127.0.0.1' && url.username === '';
}

function isPath(value: unknown): boolean {
  if (typeof value !== 'string') return false;
  const segments = value.split('/');
  return segments.length <= PATH_SEGMENTS_MAX && segments.every((part) => SEGMENT.test(part));
}

function areCertificates(value: unknown): boolean {
  const found =
    typeof value === 'string'
      ? (value.match(/-----BEGIN CERTIFICATE-----[\s\S]*?-----END CERTIFICATE-----/g) ?? [])
      : [];
  if (found.length === 0 || found.length > CERTIFICATES_MAX) return false;
  try {
    return found.every((pem) => new X509Certificate(pem).raw.byteLength > 0);
  } catch {
    return false;
  }
}
