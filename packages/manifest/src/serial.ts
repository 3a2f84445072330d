/**
 * The serial number of a workload's certificate, as 32 hex digits: `3`, 23 digits that make it
 * unique, and the generation. Releases before 0.4.0 used random ones that begin with 4 to 7.
 */

/** @param unique at least 23 hex digits */
export function workloadSerial(unique: string, generation: number): string {
  return `3${unique.slice(0, 23)}${generation.toString(16).padStart(8, '0')}`;
}

/** The generation in which a certificate was issued; 0 for one of an earlier release. */
export function generationOfSerial(serial: string): number {
  return serial.length === 32 && serial.startsWith('3') ? Number.parseInt(serial.slice(24), 16) : 0;
}
