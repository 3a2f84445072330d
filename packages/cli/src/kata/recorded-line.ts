/** A kernel command line that was recorded on a node, for releases whose rules are not known. */
import { invalidKata } from './settings.ts';

/** The kernel's limit on x86-64. */
const CHARACTERS_MAX = 2047;
/** How the Go runtime and runtime-rs log the arguments of QEMU. */
const LOG_LINE = /launching \S+ with: \[|qemu args: /;
const APPEND = ' -append ';

/**
 * Takes the bare line, as in /proc/cmdline, or a journal whose last launch of QEMU counts.
 *
 * @throws CliError CLI_KATA_INVALID
 */
export function recordedCommandLine(text: string, path: string): string {
  const lines = text.split('\n').filter((line) => line.trim() !== '');
  const launch = lines.findLast((line) => LOG_LINE.test(line) && line.includes(APPEND));
  const [first = ''] = lines;
  if (launch === undefined && (lines.length !== 1 || LOG_LINE.test(first))) {
    const expected = 'one kernel command line, or a journal with Kata’s launch of QEMU';
    throw invalidKata(path, expected, `${lines.length} other lines`);
  }
  const line = launch === undefined ? first.trim() : appendedIn(launch);
  if (line.length <= CHARACTERS_MAX) return line;
  throw invalidKata(path, `at most ${CHARACTERS_MAX} characters`, String(line.length));
}

/** The log does not quote arguments, so the line ends at QEMU's next option or with the message. */
function appendedIn(launch: string): string {
  const [value = ''] = launch.slice(launch.indexOf(APPEND) + APPEND.length).split(/ -[a-zA-Z]/, 1);
  const [inMessage = ''] = value.split(/\]"|\]\s*$|","/, 1);
  return inMessage.replaceAll(/\\+"/g, '"').trim();
}

/** Kata's Go runtime before 3.32 names the number of vCPUs in the line. */
export function withVcpus(commandLine: string, vcpus: number): string {
  return commandLine.replace(/(?<= panic=1 nr_cpus=)\d+(?= )/, String(vcpus));
}
