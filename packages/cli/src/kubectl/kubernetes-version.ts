/** Parses the option `--kubernetes`. */
import { wrongOption } from '../errors.ts';

/** Also matches what providers report, such as `v1.33.4-eks-e386d34` and `1.30+`. */
const VERSION = /^v?1\.(\d{1,3})(\.\d+)?([-+][\w.+-]*)?$/;

/** @throws CliError CLI_USAGE */
export function minorOf(version: string): number {
  const minor = VERSION.exec(version)?.[1];
  if (minor !== undefined) return Number(minor);
  throw wrongOption({ option: '--kubernetes', expected: 'a version such as 1.30', found: version });
}
