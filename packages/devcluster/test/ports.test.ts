import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../src/servers/ports.ts';

/** Every such process starts its search at the same block, and runs until its input ends. */
const PROGRAM = `
  require('node:crypto').randomInt = () => 0;
  import(process.argv[1]).then(async ({ freePorts }) => {
    console.log(JSON.stringify(await freePorts(3)));
    process.stdin.resume();
  });`;

async function reserveElsewhere(): Promise<{ child: ChildProcess; ports: readonly number[] }> {
  const module = new URL('../src/servers/ports.ts', import.meta.url).href;
  const child = spawn(process.execPath, ['--eval', PROGRAM, module]);
  onTestFinished(() => void child.kill());
  const [line] = (await once(child.stdout, 'data')) as [Buffer];
  return { child, ports: JSON.parse(line.toString()) as number[] };
}

async function occupy(port: number): Promise<void> {
  const server = createServer();
  onTestFinished(() => void server.close());
  await once(server.listen(port, '127.0.0.1'), 'listening');
}

it('returns each port once, and skips one that another program took', async () => {
  const [first = 0] = await freePorts(1);
  await occupy(first + 1);
  const more = (await Promise.all([20, 100, 30].map(freePorts))).flat();
  expect(new Set([first, first + 1, ...more]).size).toBe(152);
  expect(Math.max(...more)).toBeLessThan(30_000);
  expect(Math.min(...more)).toBeGreaterThan(1024);
});

it('keeps ports from other processes while nothing listens on them', async () => {
  const all = await Promise.all([1, 2, 3].map(reserveElsewhere));
  expect(new Set(all.flatMap(({ ports }) => ports)).size).toBe(9);
});

it('keeps the ports of killed replicas after the process that started them exits', async () => {
  const { child, ports } = await reserveElsewhere();
  await occupy(ports[2] ?? 0);
  child.stdin?.end();
  expect(await once(child, 'exit')).toEqual([0, null]);
  expect(new Set([...ports, ...(await reserveElsewhere()).ports]).size).toBe(6);
});
