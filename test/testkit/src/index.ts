/** Fakes of the ports. Development only: nothing shipped imports it. */
export { deafPort, type DeafPort } from './deaf-port.ts';
export { EventQueue } from './event-queue.ts';
export { messageSink } from './message-sink.ts';
export { RecordingDisk } from './recording-disk.ts';
export { seededRandom } from './seeded-random.ts';
export { VirtualScheduler } from './virtual-scheduler.ts';
