/** Reads and compares the values that the Coordinators hold, as far as the given keys may. */
import type { SecretStatus } from '@witan/client';
import { bytesEqual } from '@witan/core';
import { CliError } from '../errors.ts';
import { compareValues, readValues, type ValueRef } from '../approvals/read-values.ts';
import type { Revisions } from './store.ts';

/** A guess of a stored value. */
export type Candidate = ValueRef & { readonly value: Uint8Array };

export class StoredValues {
  /** Includes deleted secrets. */
  readonly statuses: ReadonlyMap<string, SecretStatus>;
  readonly #revisions: Revisions;
  readonly #known = new Map<string, Uint8Array>();

  constructor(revisions: Revisions, secrets: readonly SecretStatus[]) {
    this.#revisions = revisions;
    this.statuses = new Map(secrets.map((one) => [one.name, one]));
  }

  static async of(revisions: Revisions): Promise<StoredValues> {
    const listed = await revisions.reader?.client.listSecrets();
    return new StoredValues(revisions, listed?.secrets ?? []);
  }

  /** The secrets of the cluster that have a value. */
  get names(): readonly string[] {
    return [...this.statuses.values()].filter(({ deleted }) => !deleted).map(({ name }) => name);
  }

  /** The values of the names that the application defines, or that only its revisions have. */
  get own(): readonly ValueRef[] {
    const { all, current, unfinished } = this.#revisions;
    const names = new Set(
      all.flatMap((one) =>
        [...one.secrets.keys()].filter(
          (name) => one === current || one === unfinished || !this.statuses.has(name),
        ),
      ),
    );
    return [...names].toSorted().flatMap((name) => this.refOf(name) ?? []);
  }

  /** The current value of a name. If it has never had one, that of a revision that failed. */
  refOf(name: string): ValueRef | undefined {
    const { application, current, all } = this.#revisions;
    const status = this.statuses.get(name);
    if (status !== undefined && status.application !== application)
      return status.deleted ? undefined : { name };
    const [entry] = [current, ...all].flatMap((one) => one?.secrets.get(name) ?? []);
    return entry && { name, digest: entry.value };
  }

  /** A value that was read before. */
  peek({ name, digest }: ValueRef): Uint8Array | undefined {
    return (digest && this.#revisions.addedValue(digest)) ?? this.#known.get(digest ?? name);
  }

  /**
   * A deploy key reads nothing.
   *
   * @param isRequired whether to ask the other owners if the keys are too few
   * @throws CliError CLI_APPROVALS_PENDING if it has asked them; ClientError
   */
  async read(refs: readonly ValueRef[], isRequired: boolean): Promise<void> {
    const { reader } = this.#revisions;
    const unique = new Map(refs.map((one) => [one.digest ?? one.name, one]));
    const wanted = [...unique.values()].filter((one) => this.peek(one) === undefined);
    if (reader === undefined || wanted.length === 0) return;
    if (this.#revisions.isDeployer) return;
    const values = await readValues(reader, wanted, { propose: isRequired });
    for (const [at, { name, digest }] of wanted.entries()) {
      const value = values?.[at];
      if (value !== undefined) this.#known.set(digest ?? name, value);
    }
  }

  /** The values by name. @throws CliError CLI_THRESHOLD_NOT_MET unless all were read */
  require(refs: readonly ValueRef[]): ReadonlyMap<string, Uint8Array> {
    return new Map(
      refs.map((ref) => {
        const value = this.peek(ref);
        if (value !== undefined) return [ref.name, value];
        if (this.#revisions.isDeployer) {
          const advice =
            'the chart needs a held value, which a deploy key cannot read; pass it in the ' +
            'chart’s values, or let an owner upgrade the release';
          throw new CliError('CLI_OWNERS_NEEDED', advice, { fields: { secret: ref.name } });
        }
        const message =
          'a dry run cannot ask other owners to approve reading a value; pass more keys';
        throw new CliError('CLI_THRESHOLD_NOT_MET', message, { fields: { secret: ref.name } });
      }),
    );
  }

  /** Finds out which guesses are right, which `peek` then shows. */
  async compare(candidates: readonly Candidate[]): Promise<void> {
    const { reader } = this.#revisions;
    const unique = new Map(candidates.map((one) => [one.digest ?? one.name, one]));
    const open = [...unique.values()].filter((one) => this.peek(one) === undefined);
    if (reader === undefined || open.length === 0) return;
    const answers = await compareValues(reader, open);
    for (const [at, { name, digest, value }] of open.entries())
      if (answers[at] === true) this.#known.set(digest ?? name, value);
  }

  /** Whether a value that was read or compared is this one. */
  is(ref: ValueRef | undefined, value: Uint8Array): boolean {
    const known = ref && this.peek(ref);
    return known !== undefined && bytesEqual(known, value);
  }
}
