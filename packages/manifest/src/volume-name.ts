/** Names and IDs of encrypted volumes. */
import { ORDINAL_MAX } from './limits.ts';
import { isLabel } from './document/names.ts';

/** A safe integer without leading zeros. */
export const DECIMAL: RegExp = /^(0|[1-9][0-9]{0,14})$/;

/** Length of a volume ID in bytes. */
export const VOLUME_ID_BYTES: number = 16;
/** Length of the longest `volumeChangeText`. */
export const VOLUME_CHANGE_CHARS_MAX: number = 205;

/** Identifies one encrypted volume in a cluster. */
export interface VolumeName {
  readonly workload: string;
  readonly volume: string;
  readonly ordinal: number;
}

/** Formats a name as `WORKLOAD/VOLUME/ORDINAL`. */
export function volumeNameText({ workload, volume, ordinal }: VolumeName): string {
  return `${workload}/${volume}/${ordinal}`;
}

/** Parses the output of `volumeNameText`. @returns undefined for any other text */
export function volumeNameOfText(text: string): VolumeName | undefined {
  const [workload = '', volume = '', ordinal = '', extra] = text.split('/', 4);
  const isName = isLabel(workload) && isLabel(volume) && extra === undefined;
  if (!isName || !DECIMAL.test(ordinal) || Number(ordinal) > ORDINAL_MAX) return undefined;
  return { workload, volume, ordinal: Number(ordinal) };
}
