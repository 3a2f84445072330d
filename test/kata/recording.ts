/** Records a pod's requests in the format of packages/kubernetes/test/policy/own-pods. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { codecOf, isRefusal } from './agent.ts';
import type { Rig } from './rig.ts';
import type { Call, Reply } from './ttrpc.ts';

/** Where an agent with `agent.log=debug` writes the input of its policy engine. */
export const POLICY_LOG = '/tmp/policy.jsonl';

interface Logged {
  readonly kind: string;
  readonly request: Readonly<Record<string, unknown>>;
}

/** The agent's verdicts for one guest. Its log has the requests, but not all verdicts. */
export class Recording {
  /** The kinds of the refused requests, with the agent's messages. */
  readonly refusals: string[] = [];
  readonly #rig: Rig;
  /** By kind, in the order of the requests. A request that has not returned yet was allowed. */
  readonly #verdicts = new Map<string, { allowed: boolean }[]>();
  readonly #removed = new Set<unknown>();

  constructor(rig: Rig) {
    this.#rig = rig;
  }

  /** Notes the verdict of a request that has just been sent, and returns its reply. */
  async note({ service, method, payload }: Call, pending: Promise<Reply>): Promise<Reply> {
    const { kind, decodeRequest } = codecOf(this.#rig, service, method);
    const container = (): unknown => decodeRequest(payload)['container_id'];
    if (method === 'RemoveContainer') this.#removed.add(container());
    const verdict = { allowed: true };
    const verdicts = this.#verdicts.get(kind) ?? [];
    this.#verdicts.set(kind, verdicts);
    verdicts.push(verdict);
    const reply = await pending;
    verdict.allowed = !isRefusal(reply);
    // The kubelet can probe a container that has crashed, and that the shim has just removed.
    const isLate = method === 'ExecProcess' && this.#removed.has(container());
    if (!verdict.allowed && !isLate) this.refusals.push(`${kind}: ${reply.message}`);
    return reply;
  }

  /**
   * Writes the recording if `--record` was given.
   *
   * @param name such as `go/shop-orders`
   * @param header the pod's object and the configurations of its images
   * @param readLog returns the content of `POLICY_LOG` in the guest
   */
  async save(name: string, header: object, readLog: () => Promise<string>): Promise<void> {
    if (this.#rig.record === undefined) return;
    const counts = new Map<string, number>();
    const copied = new Set<string>();
    const lines = [JSON.stringify(header)];
    for (const line of (await readLog()).split('\n').filter((one) => one !== '')) {
      const { kind, request } = JSON.parse(line) as Logged;
      if ('allowed' in request) continue;
      const count = counts.get(kind) ?? 0;
      counts.set(kind, count + 1);
      // One copied file for each volume is enough.
      const volume = kind === 'CopyFileRequest' && String(request['path']).split('/', 6).join('/');
      if (volume !== false && copied.has(volume)) continue;
      if (volume !== false) copied.add(volume);
      const allowed = this.#verdicts.get(kind)?.[count]?.allowed;
      if (allowed !== undefined) lines.push(JSON.stringify({ allowed, kind, request }));
    }
    const file = join(this.#rig.record, `${name}.jsonl`);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, `${lines.join('\n')}\n`);
  }
}
