/**
 * Write-ahead log and snapshots of sealed bytes on disk.
 */
export { openDeviceVolume, type DeviceVolume } from './device/volume.ts';
export { isDiskFull, JournalError, type JournalErrorCode } from './errors.ts';
export type { JournalFile, JournalFs, JournalLock, Room } from './fs.ts';
export { createDurably } from './files.ts';
export { RECORD_BYTES_MAX } from './frames.ts';
export { journalFsAt, mountJournalFs } from './mounts.ts';
export { nodeJournalFs } from './node-fs.ts';
export { journalExists, openJournal } from './open.ts';
export type {
  DiskJournal,
  Journal,
  JournalOptions,
  JournalSync,
  JournalWait,
  SnapshotToSave,
} from './options.ts';
export type { JournalFinding, Recovered, RecoveredRecord, RecoveredSnapshot } from './recover.ts';
export { roomAt } from './room.ts';
export { OWNER_BYTES_MAX, SEGMENT_VERSION as JOURNAL_FORMAT_VERSION } from './segment.ts';
export { SNAPSHOT_BYTES_MAX, TAIL_RECORDS_MAX } from './snapshot.ts';
