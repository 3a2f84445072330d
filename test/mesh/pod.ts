/**
 * A pod of the mesh tests: a network namespace on the host's bridge. Its containers are processes
 * with the user, group, capabilities and files that `witan generate` gives them.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DevCluster } from '@witan/devcluster';
import { EMPTY_GUEST_FILE } from '@witan/kubernetes';
import { MESH_GROUP, MESH_NODE_OPTIONS, MESH_PORTS, MESH_RESOLVER_FILE } from '@witan/manifest';
import type { GuestExit, GuestStatus } from '@witan/tee-sim';
import { HOST_IPV4, HOST_IPV6 } from './host.ts';
import { Program, shell, until, type Result } from './machine.ts';

/** Short, because the benchmark times the start of pods. */
const READY_POLL_MS = 20;

/** How to create a pod. */
export interface PodOptions {
  readonly name: string;
  /** The last part of its addresses. */
  readonly number: number;
  readonly families: readonly (4 | 6)[];
  /** Whether it has a firewall, and no hosts file or resolver configuration from the host. */
  readonly isMeshed: boolean;
  readonly initdata: Uint8Array;
  readonly directory: string;
  readonly cluster: DevCluster;
  /** A command that is given the command line of each of Witan's containers, and runs it. */
  readonly runner: readonly string[];
}

export class Pod {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly ipv4: string;
  readonly ipv6: string;
  /** Scratch space that every user may write to. */
  readonly directory: string;
  readonly output: string;
  sidecar: GuestStatus | undefined;
  readonly #options: PodOptions;
  readonly #programs: Program[] = [];

  constructor(options: PodOptions) {
    const { name, number, families, directory } = options;
    this.#options = options;
    this.name = name;
    this.ipv4 = `10.200.0.${number}`;
    this.ipv6 = `fd00:200::${number}`;
    this.addresses = families.map((family) => (family === 4 ? this.ipv4 : this.ipv6));
    this.directory = directory;
    this.output = join(directory, 'witan');
    mkdirSync(this.output, { recursive: true });
    shell(`chmod 777 ${directory}; ip netns add ${name}
      ip link add pod${number} master br0 up type veth peer name eth0 netns ${name}`);
    this.ip('link set lo up', 'link set eth0 up');
    if (families.includes(4)) {
      this.ip(`address add ${this.ipv4}/24 dev eth0`, `route add default via ${HOST_IPV4}`);
    }
    if (families.includes(6)) {
      this.ip(`address add ${this.ipv6}/64 dev eth0 nodad`, `route add default via ${HOST_IPV6}`);
    }
  }

  /** The log of the initializer and the sidecar. */
  get log(): string {
    const file = join(this.directory, 'witan.log');
    return existsSync(file) ? readFileSync(file, 'utf8') : '';
  }

  get isGateOpen(): boolean {
    return existsSync(join(this.output, '.started'));
  }

  /** Changes the pod's interfaces, addresses or routes, as the host can. */
  ip(...commands: readonly string[]): void {
    shell(commands.map((command) => `ip -n ${this.name} ${command}`).join('\n'));
  }

  /**
   * Starts the init container.
   *
   * @param wrapper a command that starts it, inside the pod's namespaces
   */
  launchInitializer(
    capabilities = '+net_admin',
    wrapper: readonly string[] = [],
  ): Promise<GuestStatus> {
    return this.#launch(['--timeout', '90'], capabilities, wrapper);
  }

  async initialize(wrapper: readonly string[] = []): Promise<void> {
    const { guestId } = await this.launchInitializer('+net_admin', wrapper);
    assert.equal((await this.#options.cluster.tee.wait(guestId)).exitCode, 0, this.log);
  }

  /** Starts the sidecar, and waits for its startup probe or, outside the mesh, its socket. */
  async startSidecar(): Promise<void> {
    const { isMeshed } = this.#options;
    const socket = join(this.output, 'workload-api.sock');
    const wrapper = isMeshed ? ['env', `NODE_OPTIONS=${MESH_NODE_OPTIONS}`] : [];
    this.sidecar = await this.#launch(['--renew-only', '--workload-api', socket], '', wrapper);
    await until(
      () => `the sidecar of ${this.name}:\n${this.log}`,
      async () =>
        isMeshed
          ? (await this.get(MESH_PORTS.status, '/ready'))?.status === 200
          : existsSync(socket),
      READY_POLL_MS,
    );
  }

  async stopSidecar(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<GuestExit | undefined> {
    const { sidecar } = this;
    if (sidecar === undefined) return undefined;
    this.sidecar = undefined;
    const { tee } = this.#options.cluster;
    await tee.signal(sidecar.guestId, signal).catch(() => undefined);
    return await tee.wait(sidecar.guestId);
  }

  /** An HTTP request from the host. Undefined if the connection fails. */
  async get(port: number, path: string): Promise<{ status: number; text: string } | undefined> {
    const host = this.#options.families.includes(4) ? this.ipv4 : `[${this.ipv6}]`;
    try {
      const signal = AbortSignal.timeout(20_000);
      const response = await fetch(`http://${host}:${port}${path}`, { signal });
      return { status: response.status, text: await response.text() };
    } catch {
      return undefined;
    }
  }

  /** Starts a Bash script as an application container. */
  start(script: string, user: 'root' | 'nobody' = 'root'): Program {
    assert.ok(this.isGateOpen, `the start gate of ${this.name} is closed`);
    const identity = user === 'root' ? [] : ['--reuid=65534', '--regid=65534', '--clear-groups'];
    const limits = ['setpriv', '--bounding-set=-net_admin,-net_raw', ...identity];
    const resolver = this.#options.isMeshed
      ? join(this.output, MESH_RESOLVER_FILE.name)
      : this.#hostResolver;
    const inside = ['bash', '-ec', `cd ${this.directory}\n${script}`];
    const program = new Program([...this.#enter(resolver), ...limits, ...inside]);
    this.#programs.push(program);
    return program;
  }

  /** Starts a server and waits until it listens. */
  async serve(port: number, script: string, user?: 'nobody'): Promise<Program> {
    const server = this.start(script, user);
    await until(
      () => `port ${port} of ${this.name}: ${server.output}`,
      () => {
        assert.ok(server.isRunning, `${script}\n${server.output}`);
        return shell(`ss -N ${this.name} -Hltun sport = :${port}`) !== '';
      },
    );
    return server;
  }

  try(script: string): Promise<Result> {
    return this.start(script).finish();
  }

  /** Runs a script that must succeed, and returns its trimmed output. */
  async run(script: string, user?: 'nobody'): Promise<string> {
    const { code, output } = await this.start(script, user).finish();
    assert.equal(code, 0, `${this.name}: ${script}\n${output}`);
    return output.trim();
  }

  /** Waits for a line in the sidecar's log. */
  async logged(text: string): Promise<void> {
    await until(
      () => `"${text}" in the log of ${this.name}`,
      () => this.log.includes(text),
    );
  }

  async delete(): Promise<void> {
    for (const program of this.#programs) program.signal();
    await this.stopSidecar();
    if (!existsSync(`/run/netns/${this.name}`)) return;
    // Some servers leave their process group.
    shell(`ip netns pids ${this.name} | xargs -r kill -9 || true
      ip link delete pod${this.#options.number}; ip netns delete ${this.name}`);
  }

  get #hostResolver(): string {
    return `/run/resolv.${this.#options.families[0]}`;
  }

  #enter(resolver: string): readonly string[] {
    const setUp = `hostname ${this.name}; mount --bind ${EMPTY_GUEST_FILE} /etc/hosts
      mount --bind ${resolver} /etc/resolv.conf; exec "$@"`;
    const namespaces = ['nsenter', `--net=/run/netns/${this.name}`, 'unshare', '--mount', '--uts'];
    return [...namespaces, 'sh', '-ec', setUp, 'sh'];
  }

  #launch(args: string[], capabilities: string, wrapper: readonly string[]): Promise<GuestStatus> {
    const { cluster, initdata, families, runner } = this.#options;
    const log = join(this.directory, 'witan.log');
    const bounds = `--bounding-set=${['-all', capabilities].filter(Boolean).join(',')}`;
    const limits = ['setpriv', `--regid=${MESH_GROUP}`, '--clear-groups', '--no-new-privs', bounds];
    const endpoints = cluster.endpoints.map((endpoint) =>
      families.includes(4) ? endpoint : endpoint.replace(HOST_IPV4, `[${HOST_IPV6}]`),
    );
    return cluster.tee.launch({
      tee: 'snp',
      program: 'initializer',
      initdata,
      chip: 'chip-pods',
      args,
      through: [...this.#enter(this.#hostResolver), ...wrapper, ...limits, ...runner],
      env: { WITAN_ENDPOINTS: endpoints.join(','), WITAN_OUTPUT: this.output, HOSTNAME: this.name },
      stdoutPath: log,
      stderrPath: log,
    });
  }
}
