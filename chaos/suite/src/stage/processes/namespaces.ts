/**
 * A network of the kernel's own: a namespace for each slot and one for the clients, joined by a
 * bridge on which this process sits too. It reaches every slot whatever is cut, so that a run sees.
 * It delays nothing: many kernels are built without what could.
 */
import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { SuiteError } from '../../errors.ts';
import { CLIENTS, type Link } from '../stage.ts';
import { NAMESPACES } from './enter.ts';
import type { StageNetwork } from './network.ts';

/** Every replica has an address of its own. */
const PORT = 7070;
const HOST_PART = 1;
const FIRST_PART = 10;
/** Parts of a packet's chance to be lost. */
const CHANCES = 1_000;
const BATCH = ['-batch', '-'];
const IP = ['ip', ...BATCH];

let networks = 0;

/** An end of the network. */
interface End {
  readonly name: string;
  readonly namespace: string;
  readonly address: string;
}

/** Makes the network. Only after `enterNamespaces`. */
export async function namespaceNetwork(slots: readonly string[]): Promise<StageNetwork> {
  networks += 1;
  const bridge = `witan${networks}`;
  const subnet = `10.231.${networks % 256}`;
  const ends = [...slots, CLIENTS].map((name, index) => ({
    name,
    namespace: `${bridge}-${name}`,
    address: `${subnet}.${FIRST_PART + index}`,
  }));
  await run(IP, [
    `link add ${bridge} type bridge`,
    `addr add ${subnet}.${HOST_PART}/24 dev ${bridge}`,
    `link set ${bridge} up`,
    ...ends.flatMap(({ namespace }, index) => [
      `netns add ${namespace}`,
      `link add ${bridge}-${index} type veth peer name eth0 netns ${namespace}`,
      `link set ${bridge}-${index} master ${bridge} up`,
    ]),
  ]);
  for (const { namespace, address } of ends) {
    const lines = [`addr add ${address}/24 dev eth0`, 'link set eth0 up', 'link set lo up'];
    await run(['ip', '-n', namespace, ...BATCH], lines);
  }
  const addresses = ends.slice(0, slots.length).map(({ address }) => `${address}:${PORT}`);
  return {
    name: 'network namespaces',
    lacking: new Map([
      ['delay', 'links are slow behind proxies only'],
      ['vendor', 'replicas find the vendor through proxies only'],
    ]),
    places: addresses.map((address, index) => ({
      address,
      listen: address,
      through: into(ends[index]),
    })),
    endpoints: addresses,
    through: into(ends.at(-1)),
    admit: () => Promise.resolve(undefined),
    setLinks: async (links) => {
      await Promise.all(
        ends.map((end) => run([...into(end), 'nft', '-f', '-'], ruleset(end, ends, links))),
      );
    },
    close: async () => {
      await run(IP, [
        ...ends.map(({ namespace }) => `netns del ${namespace}`),
        `link del ${bridge}`,
      ]);
    },
  };
}

function into(end: End | undefined): readonly string[] {
  return ['nsenter', `--net=${NAMESPACES}/${end?.namespace ?? ''}`, '--'];
}

/** What the end drops of that which arrives; nobody is told. In one piece, so never half of it. */
function ruleset(end: End, ends: readonly End[], links: readonly Link[]): readonly string[] {
  const drops = links.flatMap(({ from, to, loss = 0 }) => {
    const source = ends.find(({ name }) => name === from)?.address;
    if (to !== end.name || source === undefined || loss === 0) return [];
    const chance = loss >= 1 ? '' : `numgen random mod ${CHANCES} < ${Math.round(loss * CHANCES)} `;
    return [`ip saddr ${source} ${chance}drop`];
  });
  const chain = ['chain in {', 'type filter hook input priority 0', ...drops, '}'];
  // The first line makes the table, so that the second may remove it.
  return ['table inet chaos', 'delete table inet chaos', 'table inet chaos {', ...chain, '}'];
}

/** Runs a command that reads its statements from standard input. @throws SuiteError */
async function run(argv: readonly string[], lines: readonly string[]): Promise<void> {
  const [command = '', ...args] = argv;
  const child = spawn(command, args, { stdio: ['pipe', 'ignore', 'pipe'] });
  const code = new Promise<number | null>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', resolve);
  });
  child.stdin.end(lines.map((line) => `${line}\n`).join(''));
  const [said, ended] = await Promise.all([text(child.stderr), code]);
  if (ended === 0) return;
  const fields = { command: argv.join(' '), expected: 'exit code 0', found: said.slice(0, 500) };
  throw new SuiteError('SUITE_NETWORK_FAILED', {
    fields,
  });
}
