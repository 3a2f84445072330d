/** Limits the CPU time of processes: with cgroup v1 as the kubelet does, or else with signals. */
import { accessSync, constants, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cpuMsIn } from './process-figures.ts';

const CPU_CONTROLLER = '/sys/fs/cgroup/cpu';
/** The kubelet's default. */
const PERIOD_US = 100_000;
const POLL_INTERVAL_MS = 10;
/** Unused CPU time that a process can save up. */
const BURST_MS = 20;

/** A limit that is in force. */
export interface CpuLimit {
  readonly method: 'cgroup' | 'signals';
  readonly lift: () => void;
}

/** @param share of one core, for each process */
export function limitCpu(pids: readonly number[], share: number): CpuLimit {
  try {
    accessSync(join(CPU_CONTROLLER, 'cpu.cfs_quota_us'), constants.W_OK);
  } catch {
    return { method: 'signals', lift: limitWithSignals(pids, share) };
  }
  const lifts = pids.map((pid) => limitWithCgroup(pid, share));
  return { method: 'cgroup', lift: () => lifts.forEach((lift) => lift()) };
}

/** Makes a cgroup below the process's own, so that any limit on that one still applies. */
function limitWithCgroup(pid: number, share: number): () => void {
  const own = /^\d+:(?:.*,)?cpu(?:,.*)?:(.*)$/m.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8'));
  const parent = join(CPU_CONTROLLER, own?.[1] ?? '');
  const group = join(parent, `witan-bench-${pid}`);
  mkdirSync(group);
  writeFileSync(join(group, 'cpu.cfs_period_us'), String(PERIOD_US));
  writeFileSync(join(group, 'cpu.cfs_quota_us'), String(Math.round(share * PERIOD_US)));
  writeFileSync(join(group, 'cgroup.procs'), String(pid));
  return () => {
    const left = readFileSync(join(group, 'cgroup.procs'), 'utf8').split('\n').filter(Boolean);
    for (const one of left) writeFileSync(join(parent, 'cgroup.procs'), one);
    rmdirSync(group);
  };
}

/** Needs no root, but stops a process for longer when the machine is busy. */
function limitWithSignals(pids: readonly number[], share: number): () => void {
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
