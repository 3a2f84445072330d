/** One thread for each simulated process: what it does holds up whatever else comes due there. */
import { expect, it } from 'vitest';
import { Thread } from '../src/cluster/thread.ts';
import { Timeline } from '../src/timeline.ts';

/** Notes when and in which order things ran. */
class EventLog {
  readonly timeline: Timeline = new Timeline();
  readonly thread: Thread = new Thread(this.timeline);
  readonly lines: string[] = [];

  dueAt(atMs: number, name: string, takesMs = 0): void {
    this.timeline.at(atMs, () => {
      this.thread.run(() => {
        this.lines.push(`${name} at ${this.timeline.nowMs}`);
        this.thread.spend(takesMs);
      });
    });
  }

  async run(): Promise<readonly string[]> {
    await this.timeline.run(() => false);
    return this.lines;
  }
}

it('runs at once while it is free, and otherwise in the order of what came due', async () => {
  const events = new EventLog();
  events.dueAt(1, 'tick');
  events.dueAt(2, 'snapshot', 500);
  events.dueAt(30, 'message', 10);
  events.dueAt(20, 'timer');
  events.dueAt(600, 'late');
  const expected = ['tick at 1', 'snapshot at 2', 'timer at 502', 'message at 502', 'late at 600'];
  expect(await events.run()).toEqual(expected);
});

it('shows running code the time that its work has taken so far', () => {
  const { thread } = new EventLog();
  thread.spend(5);
  thread.spend(7);
  expect(thread.freeAtMs).toBe(12);
});

it('forgets nothing during a pause, and runs nothing once it has stopped', async () => {
  const events = new EventLog();
  const { timeline, thread } = events;
  events.dueAt(1, 'work', 10);
  events.dueAt(2, 'waiting');
  timeline.at(3, () => {
    thread.pause();
  });
  events.dueAt(20, 'paused');
  timeline.at(50, () => {
    thread.resume();
  });
  events.dueAt(60, 'stopped', 5);
  events.dueAt(61, 'never');
  timeline.at(62, () => {
    thread.stop();
  });
  events.dueAt(70, 'never');
  const expected = ['work at 1', 'waiting at 50', 'paused at 50', 'stopped at 60'];
  expect(await events.run()).toEqual(expected);
});
