/** Finds the directory for an owner's records. */
import { homedir } from 'node:os';
import { join } from 'node:path';
import { ClientError } from '../errors.ts';

/**
 * The user's configuration directory: `WITAN_CONFIG_HOME`, else `witan` in `XDG_CONFIG_HOME`, else
 * `~/.config/witan` (XDG Base Directory Specification). It must not depend on the working directory
 * or the shell, or verified state would be lost. Services have no `HOME`, and on Windows only some
 * shells set it, so `USERPROFILE` takes precedence there.
 *
 * @param homeOf asks the operating system for the user's home directory
 * @throws ClientError CLIENT_STORE_FAILED if the directory cannot be determined
 */
export function configDirectory(
  env: Readonly<Record<string, string | undefined>>,
  platform: string = process.platform,
  homeOf: () => string = homedir,
): string {
  const own = env['WITAN_CONFIG_HOME'];
  if (own !== undefined && own !== '') return own;
  const xdg = env['XDG_CONFIG_HOME'];
  if (xdg !== undefined && xdg !== '') return join(xdg, 'witan');
  const named = [env['HOME'], env['USERPROFILE']];
  if (platform === 'win32') named.reverse();
  const home = named.find((one) => one !== undefined && one !== '') ?? systemHome(homeOf);
  return join(home, '.config', 'witan');
}

/** Containers may run as a user without a passwd entry. */
function systemHome(homeOf: () => string): string {
  try {
    return homeOf();
  } catch (cause) {
    const fields = { expected: 'WITAN_CONFIG_HOME or HOME to name a directory', found: 'neither' };
    throw new ClientError('CLIENT_STORE_FAILED', fields, cause);
  }
}
