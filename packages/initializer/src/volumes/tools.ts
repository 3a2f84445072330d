/** Runs the Debian programs in the initializer image that set up volumes. */
import { execFile } from 'node:child_process';
import { InitializerError } from '../errors.ts';

const TOOLS = {
  dmsetup: '/sbin/dmsetup',
  mke2fs: '/sbin/mke2fs',
  resize2fs: '/sbin/resize2fs',
  mount: '/bin/mount',
  sync: '/bin/sync',
} as const;

/** Nothing is inherited. Containers have no udev, and no configuration file may add features. */
const ENVIRONMENT = { DM_DISABLE_UDEV: '1', MKE2FS_CONFIG: '/dev/null', LC_ALL: 'C' };
const OUTPUT_CHARACTERS_MAX = 500;

/**
 * @param input standard input, the only way to pass a key: arguments are visible in /proc
 * @throws InitializerError INITIALIZER_VOLUME_TOOL_FAILED
 */
export async function runTool(
  name: keyof typeof TOOLS,
  argv: readonly string[],
  input = '',
): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const child = execFile(TOOLS[name], argv, { env: ENVIRONMENT }, (error, _stdout, stderr) => {
      if (error === null) {
        resolve();
        return;
      }
      const fields = {
        command: [name, ...argv].join(' '),
        status: String(error.code ?? error.signal),
        output: withoutKeys(stderr).trim().replaceAll('\n', '; ').slice(-OUTPUT_CHARACTERS_MAX),
      };
      reject(new InitializerError('INITIALIZER_VOLUME_TOOL_FAILED', { fields }));
    });
    // A program that exits without reading its input is reported through its exit code.
    child.stdin?.on('error', () => undefined).end(input);
  });
}

/** In case a version of dmsetup quotes the table that it rejects. */
function withoutKeys(text: string): string {
  return text.replaceAll(/[0-9a-f]{32,}/g, '[secret]');
}
