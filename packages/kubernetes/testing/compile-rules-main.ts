/**
 * `npm run generate -- --policy` runs this: writes src/policy/gen/rules.ts from rules.rego, as a
 * text for the guest and compiled for `witan policy check`. Needs the Open Policy Agent's command
 * line, `opa`.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rulesModule } from './opa.ts';

const directory = join(import.meta.dirname, '../src/policy');
const rules = readFileSync(join(directory, 'rules.rego'), 'utf8');
const content = rulesModule(rules);
writeFileSync(join(directory, 'gen/rules.ts'), content);
console.log(`rules.rego: ${rules.length} characters; gen/rules.ts: ${content.length}`);
