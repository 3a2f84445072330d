/** Plain values as YAML, for people and programs who prefer it to JSON. */
import { stringify } from 'yaml';

/** In the order of the fields. Text that other readers could take for something else is quoted. */
export function toYaml(value: unknown): string {
  return stringify(value, { version: '1.1', lineWidth: 0, aliasDuplicateObjects: false });
}
