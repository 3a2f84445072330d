/**
 * `node attacks-main.ts RULES`: tries every attack, and every changed field of every request, on a
 * file with rules. Ends with 1 and names the first that is let through. Needs `opa`; with
 * cargo it also fails where OPA and regorus disagree.
 */
import { readFileSync } from 'node:fs';
import { ATTACKED, ATTACKS, withstands } from './attacks/attacks.ts';
import { openInBoth, otherRules } from './both-engines.ts';
import { HARMLESS } from './attacks/harmless.ts';
import { openPlaces } from './attacks/left-open.ts';
import { plainPolicy } from './plain-policy.ts';

const policy = await plainPolicy(ATTACKED);
const rules = otherRules(readFileSync(process.argv[2] ?? '', 'utf8'));

function letThrough(): string | undefined {
  for (const attack of ATTACKS) {
    if (!withstands(openInBoth(policy, rules), ATTACKED, attack)) return attack.name;
  }
  for (const found of openPlaces(openInBoth(policy, rules), ATTACKED)) {
    const [kind = '', ...place] = found.split(' ');
    if (HARMLESS[kind]?.[place.join(' ')] === undefined) return found;
  }
  return undefined;
}

const found = letThrough();
console.log(found === undefined ? 'every attack is refused' : `passes: ${found}`);
process.exitCode = found === undefined ? 0 : 1;
