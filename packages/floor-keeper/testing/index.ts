/** A floor keeper in memory, for tests. */
export * from './memory-keeper.ts';
