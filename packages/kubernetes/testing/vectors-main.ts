/**
 * `npm run test:policy -- DIR`: does a policy of ours give the answers that any sound one gives?
 */
import { NO_CARGO } from './regorus-build.ts';
import { HAS_REGORUS } from './regorus.ts';
import { isRight, runVectors } from './vectors.ts';

const USAGE = `Usage: npm run test:policy -- DIR

DIR has folders with a pod and testcases.json. Exit code 1 if a must-allow case is refused or a
must-deny case allowed, when OPA and regorus disagree, or when there is no case.
regorus needs cargo.
`;

const [directory] = process.argv.slice(2);
if (directory === undefined || directory === '--help') {
  process.stdout.write(USAGE);
  process.exitCode = directory === undefined ? 2 : 0;
} else {
  const results = await runVectors(directory);
  const judged = results.filter((one) => one.expected !== 'either' || !isRight(one));
  for (const one of results) {
    const verdict = one.allowed
      ? 'allowed'
      : `refused${one.refusedBy.map((rule) => `, ${rule}`).join('')}`;
    const mark = isRight(one) ? (one.expected === 'either' ? 'open  ' : 'passed') : 'FAILED';
    console.log(`${mark}  ${one.name} (${one.expected}): ${one.disagreement ?? verdict}`);
  }
  console.log(
    HAS_REGORUS
      ? `${results.length} requests, each in OPA and in regorus`
      : `SKIPPED regorus: ${NO_CARGO}`,
  );
  const failed = judged.filter((one) => !isRight(one)).length;
  console.log(`${judged.length - failed} passed, ${failed} failed`);
  process.exitCode = failed === 0 && judged.length > 0 ? 0 : 1;
}
