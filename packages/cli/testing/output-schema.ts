/** Holds what commands print for programs to the schema that programs are written by. */
import { readFileSync } from 'node:fs';
import { Ajv2020 } from 'ajv/dist/2020.js';

type Schema = Readonly<Record<string, unknown>>;

const FILE = new URL('../schemas/output.json', import.meta.url);
const ID = 'output';

/**
 * With no other fields than those that are described. Programs have to take others, because later
 * versions add some; here one is missing in the description.
 */
function closed(part: unknown): unknown {
  if (Array.isArray(part)) return part.map(closed);
  if (typeof part !== 'object' || part === null) return part;
  const inner = Object.fromEntries(Object.entries(part).map(([key, one]) => [key, closed(one)]));
  const isOpen = inner['type'] !== 'object' || inner['properties'] === undefined;
  return isOpen ? inner : { additionalProperties: false, ...inner };
}

const validator = new Ajv2020({
  allErrors: true,
  allowUnionTypes: true,
  code: { optimize: false },
});
const schema = closed(JSON.parse(readFileSync(FILE, 'utf8'))) as Schema;
// Without the root, Ajv compiles only the definitions that a test needs.
validator.addSchema({ $id: ID, $defs: schema['$defs'] });

interface Printed {
  readonly kind?: string;
  readonly error?: unknown;
  readonly owners?: unknown;
  readonly structure?: unknown;
}

/**
 * Does nothing for text that is meant for people.
 *
 * @param stdout what a command has printed
 * @throws Error for a result that is not as the schema says, or that it does not know
 */
export function demandDescribed(stdout: string): void {
  for (const line of stdout.split('\n')) {
    if (!line.startsWith('{"apiVersion"')) continue;
    const value = JSON.parse(line) as Printed;
    // `witan manifest` prints the document as its owner wrote it.
    if (value.kind === undefined && value.owners !== undefined) continue;
    // For a file that is not evidence, `evidence show` prints the file's format as the kind.
    const kind = value.structure === undefined ? value.kind : 'EvidenceShow';
    const name = value.error === undefined ? (kind ?? 'a kind') : 'Failure';
    const validate = validator.getSchema(`${ID}#/$defs/${name}`);
    if (validate === undefined) throw new Error(`packages/cli/schemas/output.json lacks ${name}`);
    if (validate(value) === true) continue;
    throw new Error(`not as the schema of ${name} says: ${validator.errorsText(validate.errors)}`);
  }
}
