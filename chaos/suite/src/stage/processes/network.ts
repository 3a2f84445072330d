/** What a stage of processes needs of a network, whatever plays it. */
import type { SlotSettings } from '@witan/devcluster';
import type { Ability, Link } from '../stage.ts';

/** Slots and clients, and the links between them. */
export interface StageNetwork {
  /** For people. */
  readonly name: string;
  readonly lacking: ReadonlyMap<Ability, string>;
  /** Where the slots are, in their order. */
  readonly places: readonly SlotSettings[];
  /** Addresses of the slots as clients have them, in the same order. */
  readonly endpoints: readonly string[];
  /** Command that puts a program among the clients. */
  readonly through: readonly string[];
  /**
   * Puts a server of this process at an end of its own.
   *
   * @returns its addresses as the slots have them, in their order; undefined where none reaches it
   */
  admit(end: string, port: number): Promise<readonly string[] | undefined>;
  setLinks(links: readonly Link[]): Promise<void>;
  close(): Promise<void>;
}
