/**
 * The `use-version` command and its state: the active state version, which never decreases, and the
 * versions that the members reported. Behaviour that differs between versions depends on the active
 * one, so that all replicas apply the log in the same way.
 */
import {
  assert,
  badValue,
  field,
  incarnationId,
  type CanonicalReader,
  type CanonicalWriter,
  type IncarnationId,
} from '@witan/core';
import type { CommandType } from '../command-type.ts';
import { MEMBERS_MAX } from '../../limits.ts';
import { forgetVolumes } from '../tables/erased-volumes.ts';
import { refused } from '../refusals.ts';
import { migrate } from '../certificates/migration.ts';
import { CERTIFICATES, CERTIFICATES_SINCE } from '../certificates/table.ts';

/** The highest state version that one member supports. */
export interface MemberVersion {
  readonly incarnation: IncarnationId;
  readonly version: number;
}

/** Activates a state version, or updates the members' versions under the active one. */
export interface UseVersionCommand {
  readonly kind: 'use-version';
  /** After this command, the cluster may use the features of this version. */
  readonly version: number;
  /**
   * The version that each member reported over its attested channel. Must list all members (I1).
   */
  readonly members: readonly MemberVersion[];
}

export interface VersionInUse {
  readonly kind: 'version-in-use';
  readonly version: number;
}

/** Read access to the state versions. */
export interface VersionsView {
  readonly inUse: number;
  /** Returns the recorded version, or undefined for a member that joined later. */
  of(incarnation: IncarnationId): number | undefined;
}

/** The largest state version that can be decoded. No build reports a higher one. */
export const STATE_VERSION_MAX: number = 65_535;

const stateVersion = field.checked(field.u64, (version) => {
  if (version > STATE_VERSION_MAX) throw badValue('a version beyond all');
  return version;
});

const memberVersions = field.list(
  MEMBERS_MAX,
  field.struct<MemberVersion>({
    incarnation: field.checked(field.hex(32), incarnationId),
    version: stateVersion,
  }),
);

export class Versions implements VersionsView {
  #inUse: number;
  #members: ReadonlyMap<IncarnationId, number>;

  constructor(inUse = 0, members: readonly MemberVersion[] = []) {
    this.#inUse = inUse;
    this.#members = new Map(members.map(({ incarnation, version }) => [incarnation, version]));
  }

  get inUse(): number {
    return this.#inUse;
  }

  of(incarnation: IncarnationId): number | undefined {
    return this.#members.get(incarnation);
  }

  /** @param command already accepted by `USE_VERSION.decide` */
  use({ version, members }: UseVersionCommand): void {
    this.#inUse = Math.max(this.#inUse, version);
    this.#members = new Map(members.map((one) => [one.incarnation, one.version]));
  }

  /** Forgets the versions of all members except these. */
  keep(incarnations: readonly IncarnationId[]): void {
    const kept = [...this.#members].filter(([incarnation]) => incarnations.includes(incarnation));
    this.#members = new Map(kept);
  }

  write(writer: CanonicalWriter): void {
    const members = [...this.#members].map(([incarnation, version]) => ({ incarnation, version }));
    memberVersions.write(writer.u64(this.#inUse), members);
  }

  static read(reader: CanonicalReader): Versions {
    const inUse = stateVersion.read(reader);
    const members = memberVersions.read(reader);
    const isBelow = members.some(({ version }) => version < inUse);
    if (inUse === 0 || isBelow) throw badValue('an active version that is 0 or unsupported');
    return new Versions(inUse, members);
  }
}

/** Accepted only if it lists exactly the current members and all of them support the version. */
export const USE_VERSION: CommandType<UseVersionCommand, VersionInUse> = {
  tag: 7,
  since: () => 1,
  codec: field.variant<UseVersionCommand>('use-version', {
    version: stateVersion,
    members: memberVersions,
  }),
  result: { codec: field.variant<VersionInUse>('version-in-use', { version: field.u64 }) },

  decide(command, { view }) {
    const { members, versions } = view;
    const sorted = (ids: readonly IncarnationId[]) => ids.toSorted().join(',');
    const expected = sorted(members.map(({ incarnation }) => incarnation));
    const found = sorted(command.members.map(({ incarnation }) => incarnation));
    if (expected !== found) {
      // A replica joined or left while the leader made its list.
      return refused('VERSION_MEMBERS_DIFFER', 'members', members.length, command.members.length);
    }
    const needed = Math.max(command.version, versions.inUse);
    for (const { incarnation, version } of command.members) {
      if (version >= needed) continue;
      const slot = members.find((member) => member.incarnation === incarnation)?.slot;
      return refused('MEMBER_VERSION_TOO_OLD', slot, needed, version);
    }
    return {
      result: { kind: 'version-in-use', version: needed },
      apply(state) {
        // This replica is a member at this log index, so the leader has checked its version.
        assert(command.version <= state.stateVersion, 'no member has less than the version in use');
        const certificates = state.sections.table(CERTIFICATES);
        if (needed >= CERTIFICATES_SINCE && certificates.isEmpty) migrate(view, certificates);
        state.versions.use(command);
        forgetVolumes(state, view);
      },
    };
  },
};
