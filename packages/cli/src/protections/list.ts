/** The types of the list of protections. */
import type { ChangeSet } from './changes.ts';
import type { Level } from './items.ts';
import type { MeshCall } from './mesh.ts';

/** One line of the list. */
export interface Protection {
  readonly id: string;
  readonly level: Level;
  readonly text: string;
  /** `Coordinators` or workloads; with `@DIGEST` where it holds for only some of their initdata. */
  readonly subjects: readonly string[];
  /** Whether the active manifest does not have it. */
  readonly isNew: boolean;
}

/** What a manifest protects, and what it changes. */
export interface Review {
  readonly items: readonly Protection[];
  readonly changes: readonly ChangeSet[];
  readonly calls: readonly MeshCall[];
  readonly advice: readonly string[];
  /** Absent if the manifest is not compared with the active one. */
  readonly proposal?: 'first' | 'update';
}
