/** `npm run test:volumes`: encrypted volumes under a real kernel, with a development cluster. */
import { SCENARIOS } from './scenarios.ts';
import { startSession, WRAPPER_USAGE, wrapperOf } from './session.ts';
import { parseCommandLine } from '../support/command-line.ts';

const USAGE = `Usage: npm run test:volumes -- [OPTION]... [SCENARIO]...

Scenarios (default: all): ${Object.keys(SCENARIOS).join(', ')}
Needs runc, cryptsetup, e2fsprogs and PostgreSQL.

${WRAPPER_USAGE}
  --power-cuts N     number of power cuts (default: 10)
  --initdb-outside   run initdb outside the VM, which saves minutes under emulation
  --keep             keep the disk images
`;

const { values, positionals } = parseCommandLine(
  {
    allowPositionals: true,
    options: {
      wrapper: { type: 'string' },
      'power-cuts': { type: 'string', default: '10' },
      'initdb-outside': { type: 'boolean', default: false },
      keep: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  },
  USAGE,
);
const isValid =
  /^[1-9][0-9]{0,2}$/.test(values['power-cuts']) &&
  positionals.every((name) => Object.hasOwn(SCENARIOS, name));
if (values.help || !isValid) {
  process.stdout.write(USAGE);
  process.exit(values.help ? 0 : 2);
}

const counts = { passed: 0, failed: 0 };
const seconds = (): string => `${(performance.now() / 1000).toFixed(0).padStart(5)} s`;
const context = {
  wrapper: wrapperOf(values.wrapper),
  deployment: await startSession(values.keep),
  powerCuts: Number(values['power-cuts']),
  isInitdbOutside: values['initdb-outside'],
};
for (const [name, scenario] of Object.entries(SCENARIOS)) {
  if (positionals.length > 0 && !positionals.includes(name)) continue;
  const passed = (text: string): void => {
    counts.passed += 1;
    console.log(`${seconds()}  passed  ${name}: ${text}`);
  };
  await scenario({ ...context, passed }).catch((error: unknown) => {
    counts.failed += 1;
    console.log(`${seconds()}  FAILED  ${name}:`, error);
  });
}
console.log(`${counts.passed} passed, ${counts.failed} failed`);
process.exit(counts.failed === 0 ? 0 : 1);
