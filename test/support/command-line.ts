/** The command line of a test program. */
import { parseArgs, type ParseArgsConfig } from 'node:util';

/** Like `parseArgs`, but a wrong option prints its reason and `usage`, and exits with code 2. */
export function parseCommandLine<const Config extends ParseArgsConfig>(
  config: Config,
  usage: string,
): ReturnType<typeof parseArgs<Config>> {
  try {
    return parseArgs(config);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    process.stderr.write(`${error.message}\n\n${usage}`);
    return process.exit(2);
  }
}
