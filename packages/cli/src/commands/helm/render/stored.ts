/** The held values that exist already, and random stand-ins for those that were not read. */
import { randomBytes } from 'node:crypto';
import type { DeploymentFile } from '@witan/kubernetes';
import { CliError } from '../../../errors.ts';
import { binaryOf, withDecoded } from './encodings.ts';
import type { RenderRequest } from './request.ts';

/** By `NAMESPACE/SECRET/KEY`, as binary strings. */
export class LookupValues {
  readonly #request: RenderRequest;
  readonly #values = new Map<string, string | undefined>();
  readonly #standIns = new Map<string, string>();
  readonly #adopted = new Set<string>();

  constructor(request: RenderRequest) {
    this.#request = request;
    for (const name of request.otherHeld) this.#values.set(name, undefined);
    for (const [name, value] of request.stored) this.#values.set(name, value && binaryOf(value));
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** Undefined also if it has not been read. */
  get(name: string): string | undefined {
    return this.#values.get(name);
  }

  /** What `lookup` finds: the value or its stand-in. */
  answer(name: string): string {
    const value = this.get(name) ?? this.#standIns.get(name);
    if (value !== undefined) return value;
    const standIn = `w${randomBytes(16).toString('hex').slice(1)}`;
    this.#standIns.set(name, standIn);
    return standIn;
  }

  isStandIn(name: string, text: string): boolean {
    return this.#standIns.get(name) === text;
  }

  /** @throws CliError CLI_HELD_VALUE_CONFLICT if a file that will be installed has a stand-in */
  refuseStandIns(files: readonly DeploymentFile[]): void {
    if (this.#standIns.size === 0) return;
    const text = withDecoded(files.map((one) => one.text).join('\n'));
    const [name] = [...this.#standIns].find(([, standIn]) => text.includes(standIn)) ?? [];
    if (name !== undefined)
      throw conflict(name, 'the chart copies this value', 'the value in the chart’s values');
  }

  /** Takes a value from Kubernetes, and from then on treats it as stored. */
  adopt(name: string, text: string): void {
    this.#values.set(name, text);
    this.#adopted.add(name);
  }

  isAdopted(name: string): boolean {
    return this.#adopted.has(name);
  }

  /** @throws CliError CLI_APPROVALS_PENDING, CLI_HELD_VALUE_CONFLICT */
  async read(names: readonly string[]): Promise<void> {
    const unread = [...new Set(names)].filter((name) => this.get(name) === undefined).toSorted();
    if (unread.length === 0) return;
    const values = await this.#request.readStored(unread);
    for (const name of unread) {
      const value = values.get(name);
      if (value === undefined) throw conflict(name, 'the stored value cannot be read');
      this.#values.set(name, binaryOf(value));
    }
  }
}

/** For a key that can neither keep its value nor get the chart's. @param found never a value */
export function conflict(secret: string, found: string, expected?: string): CliError {
  const options = `--keep-secret ${secret} or --replace-secret ${secret}`;
  const fields = { secret, found, expected: expected ?? options };
  return new CliError('CLI_HELD_VALUE_CONFLICT', { fields });
}
