/**
 * A pod as runc containers that share tmpfs volumes, with the mount propagation that containerd
 * sets. The sidecar and the initializer see only the files of their image.
 */
import { USER, type Deployment } from './deployment.ts';
import { until, type Machine, type ShellResult } from './machine.ts';

type Propagation = 'rshared' | 'rslave' | 'rprivate';

interface Container {
  readonly name: string;
  readonly rootfs: string;
  readonly args: readonly string[];
  readonly env: readonly string[];
  readonly uid: number;
  readonly mounts: readonly object[];
  readonly propagation: Propagation;
  /** The devices of the claims. They make the container privileged. */
  readonly devices?: readonly object[];
  /** A FIFO that runc reads to its end after it has made the container's mounts. */
  readonly heldBy?: string;
}

/** The capabilities of a privileged container that the sidecar uses. */
const PRIVILEGES = 'SYS_ADMIN SYS_RESOURCE MKNOD CHOWN FOWNER FSETID DAC_OVERRIDE'
  .split(' ')
  .map((name) => `CAP_${name}`);

/** How a sidecar starts. */
export interface SidecarPlan {
  /** Index of the machine's disk for the first claim; the others follow in a ring. Default: 0. */
  readonly disk?: number;
  /** Default: as for `Bidirectional`. */
  readonly propagation?: Propagation;
  /** Seconds between advances. Default: an hour. */
  readonly check?: number;
}

let pods = 0;

/** One life of the StatefulSet's pod with an ordinal. */
export class Pod {
  /** The machine's path of the directory that the application sees as /data. */
  readonly data: string;
  /** Has the volumes, and each container's log and exit code. */
  readonly directory: string;
  readonly #machine: Machine;
  readonly #deployment: Deployment;
  readonly #ordinal: number;
  readonly #name: string;

  private constructor(machine: Machine, deployment: Deployment, ordinal: number) {
    pods += 1;
    this.#machine = machine;
    this.#deployment = deployment;
    this.#ordinal = ordinal;
    this.#name = `witan-test-${process.pid}-${pods}`;
    this.directory = `${machine.memory}/${this.#name}`;
    this.data = `${this.directory}/${deployment.mounts[0]}`;
  }

  static async create(machine: Machine, deployment: Deployment, ordinal: number): Promise<Pod> {
    const pod = new Pod(machine, deployment, ordinal);
    const volumes = ['state', 'output', 'socket', ...deployment.mounts].join(' ');
    await machine.run(
      `(set -e; mkdir -p ${pod.directory}/root; cd ${pod.directory}; mkdir ${volumes}
      for volume in ${volumes}; do mount -t tmpfs tmpfs $volume; done
      cp -P /bin /sbin /lib /lib64 root)`,
    );
    return pod;
  }

  /** Starts the sidecar, and waits until it has mounted the volume or exited. */
  async startSidecar(plan: SidecarPlan = {}): Promise<ShellResult> {
    const { disk = 0, propagation = 'rshared', check = 3600 } = plan;
    const devices: object[] = [];
    for (const [index, claim] of this.#deployment.claims.entries()) {
      const path = this.#machine.devices[(disk + index) % this.#machine.devices.length];
      const numbers = await this.#machine.run(`stat -Lc '%Hr %Lr' ${path}`);
      const [major, minor] = numbers.split(' ').map(Number);
      devices.push({ path: `/dev/witan/${claim}`, type: 'b', major, minor });
    }
    const env = ['WITAN_VOLUMES=true', `WITAN_CHECK=${check}`];
    await this.#machine.run(`rm -f ${this.directory}/state/ready`);
    await this.#start({ ...this.#own('sidecar', propagation, env, 'rw'), devices });
    const files = ['state/ready', 'sidecar.code'].map((file) => `-s ${this.directory}/${file}`);
    await this.#poll('the sidecar', files.join(' -o '));
    return await this.status('sidecar');
  }

  /** Starts the sidecar. @throws Error unless it mounts the volume */
  async mount(plan: SidecarPlan = {}): Promise<void> {
    const { code, output } = await this.startSidecar(plan);
    if (!Number.isNaN(code)) throw new Error(`the sidecar exited with code ${code}:\n${output}`);
  }

  /** @param meanwhile runs after the container is created and before it is started */
  async runInitializer(
    propagation: Propagation = 'rslave',
    meanwhile?: () => Promise<void>,
  ): Promise<ShellResult> {
    const container = this.#own('initializer', propagation, ['WITAN_TIMEOUT=120'], 'ro');
    const mounts = [...container.mounts, bind(`${this.directory}/output`, '/witan')];
    const once = { ...container, args: [...container.args, '--once'], mounts };
    if (meanwhile === undefined) await this.#start(once);
    else {
      const fifo = `${this.directory}/go`;
      await this.#machine.run(`mkfifo ${fifo}`);
      await this.#start({ ...once, heldBy: fifo });
      await this.#machine.run(`exec 7>${fifo}`);
      await meanwhile();
      await this.#machine.run('exec 7>&-');
    }
    return await this.wait('initializer');
  }

  /** Starts a shell script without privileges, with the programs of the machine. */
  async startApplication(script: string): Promise<void> {
    const [data, database] = this.#deployment.mounts.map((name) => `${this.directory}/${name}`);
    await this.#start({
      name: 'application',
      rootfs: `${this.directory}/root`,
      args: ['sh', '-ec', script],
      env: [],
      uid: USER,
      propagation: 'rslave',
      mounts: [
        ...['/usr', '/etc'].map((path) => bind(path, path, 'ro')),
        bind(`${this.directory}/socket`, '/socket'),
        bind(data ?? '', '/data', 'rw', 'rslave'),
        bind(database ?? '', '/database', 'rw', 'rslave'),
      ],
    });
  }

  /** A container's log and exit code, which is NaN while it runs. */
  async status(name: string): Promise<ShellResult> {
    const path = `${this.directory}/${name}`;
    const text = await this.#machine.run(`echo "code $(cat ${path}.code 2>&-)"; cat ${path}.log`);
    const [first = '', ...lines] = text.split('\n');
    return { code: Number.parseInt(first.slice('code '.length), 10), output: lines.join('\n') };
  }

  async wait(name: string): Promise<ShellResult> {
    await this.#poll(`the exit of the ${name}`, `-s ${this.directory}/${name}.code`);
    return await this.status(name);
  }

  async stop(name: string, signal: 'TERM' | 'KILL' | 'INT'): Promise<ShellResult> {
    await this.#machine.run(`${this.#runc} kill ${this.#name}-${name} ${signal}`);
    return await this.wait(name);
  }

  /** Unmounts the volumes, as the kubelet does, and waits until the tables are unloaded. */
  async remove(...disks: readonly number[]): Promise<void> {
    const volumes = this.#deployment.mounts.map((name) => `${this.directory}/${name}`);
    await this.#machine.run(`umount ${volumes.join(' ')}`);
    for (const disk of disks.length > 0 ? disks : [0]) {
      const holders = `/sys/dev/block/$(stat -Lc %Hr:%Lr ${this.#machine.devices[disk]})/holders`;
      await this.#poll('the removal of the tables', `-z "$(ls ${holders})"`);
    }
  }

  get #runc(): string {
    return `runc --root ${this.#machine.memory}/runc`;
  }

  async #poll(what: string, test: string): Promise<void> {
    await until(what, async () => (await this.#machine.attempt(`[ ${test} ]`)).code === 0);
  }

  #own(name: string, propagation: Propagation, env: readonly string[], mode: string): Container {
    const { rootfs, entry, initdata, simulatedKeys, mounts } = this.#deployment;
    return {
      name,
      rootfs,
      args: ['/usr/local/bin/node', entry],
      env: ['WITAN_INITDATA=/run/initdata', 'WITAN_SIM_KEYS=/run/keys', ...env],
      uid: 0,
      propagation,
      mounts: [
        bind(process.execPath, '/usr/local/bin/node', 'ro'),
        bind(initdata, '/run/initdata', 'ro'),
        bind(simulatedKeys, '/run/keys', 'ro'),
        bind(`${this.directory}/state`, '/run/witan-volumes', mode),
        ...mounts.map((one) =>
          bind(`${this.directory}/${one}`, `/run/witan-mounts/${one}`, mode, propagation),
        ),
      ],
    };
  }

  async #start(container: Container): Promise<void> {
    const path = `${this.directory}/${container.name}`;
    const config = JSON.stringify(configOf(container, `db-${this.#ordinal}`));
    await this.#machine.run(
      `mkdir -p ${path} && rm -f ${path}.code && : >${path}.log &&
      echo '${config.replaceAll("'", String.raw`'\''`)}' >${path}/config.json
      (${this.#runc} run --bundle ${path} ${this.#name}-${container.name}
      echo $? >${path}.code) &>${path}.log 7>&- &`,
    );
  }
}

function bind(
  source: string,
  destination: string,
  mode = 'rw',
  propagation: Propagation = 'rprivate',
): object {
  return { type: 'bind', source, destination, options: ['rbind', propagation, mode] };
}

/** An OCI runtime configuration. The network namespace is the machine's. */
function configOf(container: Container, hostname: string): object {
  const { rootfs, args, env, uid, mounts, propagation, devices, heldBy } = container;
  const capabilities = devices === undefined ? [] : PRIVILEGES;
  const special = (type: string, destination: string): object => ({
    type,
    source: type,
    destination,
  });
  return {
    ociVersion: '1.0.2',
    root: { path: rootfs, readonly: true },
    process: {
      args,
      cwd: '/',
      env: ['PATH=/usr/local/bin:/usr/bin:/bin', `HOSTNAME=${hostname}`, ...env],
      user: { uid, gid: uid },
      capabilities: { bounding: capabilities, effective: capabilities, permitted: capabilities },
    },
    mounts: [
      special('proc', '/proc'),
      special('sysfs', '/sys'),
      special('tmpfs', '/dev'),
      special('tmpfs', '/dev/shm'),
      ...mounts,
    ],
    hooks: heldBy && { createRuntime: [{ path: '/bin/cat', args: ['cat', heldBy] }] },
    linux: {
      rootfsPropagation: propagation === 'rshared' ? 'rshared' : 'rslave',
      namespaces: ['mount', 'pid', 'ipc'].map((type) => ({ type })),
      ...(devices !== undefined && {
        devices,
        resources: { devices: [{ allow: true, access: 'rwm' }] },
      }),
    },
  };
}
