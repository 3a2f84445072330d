/** Replicas in a world of virtual time, for tests of what is built on the driver. */
export { replayFormerLog } from '../src/recovery/replay.ts';
export { CountedGenerations } from './plain-keyring.ts';
export {
  ALL_TWINS,
  parseAnyValues,
  testCrypto,
  World,
  type Node,
  type Surroundings,
} from './world.ts';
export { randomDrill, type RandomDrill } from './random-drill.ts';
