/** Replicas in a world of virtual time, for tests of what is built on the driver. */
export { replayFormerLog } from '../src/recovery/replay.ts';
export { createReplica, identityOf, originOf, peerCalls, testCrypto } from './in-memory.ts';
export { plainKeyring } from './plain-keyring.ts';
export { World, type Node, type Surroundings } from './world.ts';
export { randomDrill, type RandomDrill } from './random-drill.ts';
