/**
 * Inputs that the host can give a booting pod VM without changing a pinned PCR, and the kernel
 * parameters that turn them off. docs/reference/azure-evidence.md lists the other inputs.
 */
import { splitParameters } from '../../../kata/command-line.ts';

/** An input that the command line leaves on. */
export interface BootInput {
  /** The parameter to add. */
  readonly parameter: string;
  /** False if only some builds of systemd read the input. The file does not show the build. */
  readonly isRequired: boolean;
  readonly risk: string;
}

const OFF = /^(?:0|no|n|false|f|off)$/;
const SHELL = /^(?:rd\.(?:shell|break)|(?:rd\.)?systemd\.(?:debug_shell|crash_shell|break))$/;

const INPUTS: readonly (BootInput & { readonly values: RegExp })[] = [
  {
    parameter: 'systemd.gpt_auto=0',
    values: OFF,
    isRequired: true,
    risk: 'the host can add a swap partition, and read or change guest memory',
  },
  {
    parameter: 'nohibernate',
    values: /^$/,
    isRequired: true,
    risk: 'the guest can resume from a memory image on the host’s disk',
  },
  {
    parameter: 'systemd.import_credentials=no',
    values: OFF,
    isRequired: false,
    risk: 'systemd may take units and passwords from unmeasured SMBIOS strings',
  },
  {
    parameter: 'efi=noruntime',
    values: /^noruntime$/,
    isRequired: false,
    risk: 'systemd may take parameters from unmeasured UEFI variables',
  },
];

/** The inputs whose parameter is missing, or contradicted anywhere in the line. */
export function openBootInputs(commandLine: string): readonly BootInput[] {
  // The kernel and systemd treat quotes differently, and the kernel stops at `--`. A parameter
  // counts only before both, but any reading of the line can contradict it.
  const words = splitParameters(commandLine);
  const end = words.findIndex((word) => word.replaceAll('"', '') === '--' || word.includes("'"));
  const certain = (end < 0 ? words : words.slice(0, end)).map(parseParameter);
  const possible = commandLine.replaceAll(/["']/g, '').split(' ').map(parseParameter);
  return INPUTS.filter(({ parameter, values }) => {
    const { name } = parseParameter(parameter);
    const uses = possible.filter((one) => one.name === name || one.name === `rd.${name}`);
    return !certain.some((one) => one.name === name) || uses.some((one) => !values.test(one.value));
  });
}

function parseParameter(word: string): { readonly name: string; readonly value: string } {
  const [name = '', ...value] = word.split('=');
  return { name: name.replaceAll('-', '_'), value: value.join('=') };
}

/** A parameter that opens a root shell on the host's console, as in upstream's debug profile. */
export function shellParameter(commandLine: string): string | undefined {
  return commandLine
    .replaceAll(/["']/g, '')
    .split(' ')
    .find((word) => {
      const { name, value } = parseParameter(word);
      return (SHELL.test(name) && !OFF.test(value)) || word.includes('SYSTEMD_SULOGIN_FORCE');
    });
}
