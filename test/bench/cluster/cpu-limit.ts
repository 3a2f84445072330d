/** Limits the CPU time of processes as a cgroup would, but with signals, which need no root. */
import { readFileSync } from 'node:fs';
import { cpuMsIn } from './process-figures.ts';

const POLL_INTERVAL_MS = 10;
/** Unused CPU time that a process can save up. */
const BURST_MS = 20;

/**
 * @param share of one core, for each process
 * @returns a function that lifts the limit
 */
export function limitCpu(pids: readonly number[], share: number): () => void {
  const usedBy = (pid: number): number => cpuMsIn(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  const all = pids.map((pid) => ({ pid, allowedMs: usedBy(pid), isStopped: false }));
  let lastMs = performance.now();
  const timer = setInterval(() => {
    const nowMs = performance.now();
    for (const one of all) {
      const usedMs = usedBy(one.pid);
      one.allowedMs = Math.min(one.allowedMs + (nowMs - lastMs) * share, usedMs + BURST_MS);
      const isOver = usedMs > one.allowedMs;
      if (isOver !== one.isStopped) process.kill(one.pid, isOver ? 'SIGSTOP' : 'SIGCONT');
      one.isStopped = isOver;
    }
    lastMs = nowMs;
  }, POLL_INTERVAL_MS);
  return () => {
    clearInterval(timer);
    for (const pid of pids) process.kill(pid, 'SIGCONT');
  };
}
