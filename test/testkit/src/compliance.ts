/** The compliance suites of the ports. Unlike the fakes, they load vitest. */
export {
  engineCompliance,
  RecordingSubscriber,
  type EngineGroup,
  type EngineMember,
} from './engine-compliance.ts';
export { type JournalDemand, type JournalHooks, type JournalMedium } from './journal-cases.ts';
export { JOURNAL_DEMANDS, journalCompliance } from './journal-compliance.ts';
export { MemoryJournalMedium } from './memory-journal.ts';
