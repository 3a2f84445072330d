/** The scenarios, by their names on the command line. */
import type { Scenario } from '../fixture.ts';
import { APPLICATIONS } from './applications.ts';
import { CALLS } from './calls.ts';
import { CHANGES } from './changes.ts';
import { EXCEPTIONS } from './exceptions.ts';
import { FAILURES } from './failures.ts';
import { HOSTILE_HOST } from './hostile-host.ts';
import { HTTPS } from './https.ts';
import { KUBERNETES } from './kubernetes.ts';
import { PROGRAMS } from './programs.ts';

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  ...PROGRAMS,
  ...KUBERNETES,
  ...HOSTILE_HOST,
  ...FAILURES,
  ...EXCEPTIONS,
  ...HTTPS,
  ...CALLS,
  ...CHANGES,
  ...APPLICATIONS,
};
