/** The scenarios, by their names on the command line. */
import { fencing, gate } from './gate.ts';
import { growth } from './growth.ts';
import { powerCuts } from './power-cuts.ts';
import { severalClaims } from './several-claims.ts';
import { refusals, tampering } from './tampering.ts';

export const SCENARIOS: Readonly<Record<string, typeof gate>> = {
  refusals,
  tampering,
  gate,
  fencing,
  growth,
  'several-claims': severalClaims,
  'power-cuts': powerCuts,
};
