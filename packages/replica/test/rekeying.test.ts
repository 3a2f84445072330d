import { describe, expect, it } from 'vitest';
import { utf8 } from '@witan/core';
import type { KeyGenerations } from '@witan/replica';
import { Rekeying } from '../src/seeds/rekeying.ts';

/** Generations that count, with commands that say what was applied. */
class NamedGenerations implements KeyGenerations {
  readonly seedNumber = 1;
  count = 0;
  begin(afterIndex: number): Uint8Array {
    return utf8(`begin ${afterIndex}`);
  }
  take(command: Uint8Array) {
    const text = Buffer.from(command).toString();
    if (!text.startsWith('begin ')) return undefined;
    this.count += 1;
    return { generation: this.count, afterIndex: Number(text.slice(6)) };
  }
  seal(): Uint8Array {
    return utf8('');
  }
  open(): void {
    this.count += 0;
  }
  beginUnder(): void {
    this.count += 1;
  }
  forgetFormer(): void {
    this.count += 0;
  }
}

function renewing(isNewEpoch = false) {
  const proposed: string[] = [];
  const events: string[] = [];
  const generations = new NamedGenerations();
  const behaviour = { fails: false };
  const rekeying = new Rekeying({
    generations,
    isNewEpoch,
    onEvent: (event) => events.push(event),
  });
  const tick = (appliedIndex: number): Promise<void> =>
    rekeying.tick(appliedIndex, (command) => {
      proposed.push(Buffer.from(command).toString());
      return behaviour.fails ? Promise.reject(new Error('no leader')) : Promise.resolve();
    });
  return { rekeying, tick, proposed, events, behaviour };
}

describe('renewing sealing keys (I4)', () => {
  it('is proposed when a member has left, until it is done', async () => {
    const { rekeying, tick, proposed } = renewing();
    await tick(5);
    expect(proposed).toEqual([]);
    rekeying.demand(7);
    await tick(8);
    await tick(9);
    expect(proposed).toEqual(['begin 8', 'begin 9']);
    expect(rekeying.take(utf8('begin 8'))).toBe(true);
    await tick(10);
    expect(proposed).toHaveLength(2);
  });

  it('counts only when it was drawn after the departure', async () => {
    const { rekeying, tick, proposed } = renewing();
    rekeying.demand(7);
    await tick(8);
    rekeying.demand(12);
    rekeying.take(utf8('begin 8'));
    await tick(14);
    expect(proposed).toEqual(['begin 8', 'begin 14']);
    rekeying.take(utf8('begin 14'));
    await tick(20);
    expect(proposed).toHaveLength(2);
  });

  it('is proposed when an epoch above the first begins', async () => {
    const { tick, proposed } = renewing(true);
    await tick(3);
    expect(proposed).toEqual(['begin 3']);
  });

  it('goes on by a later leader, and after a failure', async () => {
    const { rekeying, tick, proposed, events, behaviour } = renewing();
    behaviour.fails = true;
    rekeying.demand(4);
    await tick(5);
    expect(events).toEqual(['renewing the sealing keys failed; retrying']);
    behaviour.fails = false;
    await tick(6);
    expect(proposed).toEqual(['begin 5', 'begin 6']);
  });

  it('takes no other command', () => {
    const { rekeying } = renewing();
    expect(rekeying.take(utf8('set-manifest'))).toBe(false);
  });
});
