/** Helm's flags by their purpose. It imports nothing, because every command line loads it. */

const words = (text: string): ReadonlySet<string> => new Set(text.trim().split(/\s+/));

/** Flags that supply values. */
export const VALUE_FLAGS: ReadonlySet<string> = words(`
  --values --set --set-file --set-json --set-literal --set-string`);
/** Flags that find or render the chart, and have a value. */
export const SOURCE_WITH_VALUE: ReadonlySet<string> = words(`
  --version --repo --username --password --ca-file --cert-file --key-file --keyring
  --post-renderer --post-renderer-args --registry-config --repository-cache --repository-config
  --content-cache`);
/** Flags that find or render the chart, and have no value. */
export const SOURCE_SWITCHES: ReadonlySet<string> = words(`
  --devel --verify --dependency-update --insecure-skip-tls-verify --pass-credentials --plain-http
  --enable-dns --render-subchart-notes --skip-schema-validation`);
/** Flags that both a rendering and an installation need. */
export const SHARED_SWITCHES: ReadonlySet<string> = words(
  '--take-ownership --disable-openapi-validation',
);
/** Flags whose effect `witan helm` provides itself. */
export const REPLACED: ReadonlySet<string> = words(`
  --install --reuse-values --reset-values --reset-then-reuse-values --hide-secret
  --create-namespace --replace --dry-run`);
const OTHERS_WITH_VALUE = words(`
  --description --history-max --labels --cascade --filter --burst-limit --qps --color --colour
  --name-template --kube-apiserver --kube-as-group --kube-as-user --kube-ca-file --kube-token
  --kube-tls-server-name`);
/** The spellings of true in Go's `strconv.ParseBool`. */
export const ON: ReadonlySet<string> = words('1 t T true TRUE True');
/** Those of false. */
export const OFF: ReadonlySet<string> = words('0 f F false FALSE False');
/** The other values of `--dry-run`. */
export const DRY_RUN_MODES: ReadonlySet<string> = words('none client server');
/** The values that turn `--dry-run` and `--wait` off. */
export const IDLE_MODES: ReadonlySet<string> = words('none hookOnly');
/** The long name of each short flag. */
export const SHORT: Readonly<Record<string, string>> = {
  '-f': '--values',
  '-i': '--install',
  '-l': '--labels',
  '-g': '--generate-name',
};

/** Whether the next word is the flag's value. */
export function hasValue(flag: string): boolean {
  const name = SHORT[flag] ?? flag;
  return [VALUE_FLAGS, SOURCE_WITH_VALUE, OTHERS_WITH_VALUE].some((names) => names.has(name));
}
