/** The probe that describes its machine, prints its evidence and listens like a Coordinator. */
import { JsonField, type JsonFields } from '@witan/core';
import { KEY_BROKER_PORT } from '@witan/kubernetes';
import { GRPC_PORT } from '@witan/kubernetes/settings';
import type { Size } from '../plan.ts';
import type { Node, ProbePod, Probes } from '../probes.ts';
import { Failure } from '../report.ts';
import { crashOf } from './start.ts';

/** A pod with this probe. */
export interface GuestPod extends ProbePod {
  readonly size: Size;
}

/** By a pattern for the probe's error, which has a next step of its own. */
const FIXES: readonly (readonly [RegExp, string])[] = [
  [
    /NOT_MEASURED/,
    'the hardware did not get the initdata’s digest: check confidential_guest, and use Kata’s QEMU',
  ],
  [/REGISTER_MISSING/, 'use a guest kernel of Linux 6.16 or later, or pass --allow-old-tdx-kernel'],
  [
    /ATTESTER_(?:NO_|FORBIDDEN)/,
    'use Kata’s confidential kernel, and enable the TEE in the node’s firmware',
  ],
  [/ATTESTER_/, 'check the node’s kernel log and, on TDX, its quote generation service and PCCS'],
];

/** The pods' role is the name of the size. */
export function guestPods(probes: Probes, nodes: readonly Node[], size: Size): readonly GuestPod[] {
  const args = [probes.plan.nonce, `${GRPC_PORT},${KEY_BROKER_PORT}`, ...probes.plan.roots];
  return nodes.map((node) => {
    const parts = probes.confidential(node, { kind: 'guest', args }, size);
    return { ...probes.pod(size.name, node, parts), size };
  });
}

/** Waits for a line of each probe. The host relays it, so only evidence in it can be verified. */
export async function readProbes(
  probes: Probes,
  pods: readonly GuestPod[],
  name: 'machine' | 'evidence',
  use: (pod: GuestPod, fields: JsonFields) => Promise<void>,
): Promise<void> {
  const prefix = `witan-probe ${name} `;
  await probes.wait(`the ${name}`, pods, async (pod, seen) => {
    const lines = (await probes.log(pod)).split('\n').slice(0, -1);
    const line = lines.find((one) => one.startsWith(prefix));
    if (line !== undefined) {
      await use(pod, fieldsIn(pod, line.slice(prefix.length)));
      return true;
    }
    const { text } = (await crashOf(probes, pod, seen)) ?? {};
    if (text === undefined) return false;
    const fix = FIXES.find(([pattern]) => pattern.test(text))?.[1];
    throw new Failure(pod.node.name, text, fix ?? 'run journalctl -t kata on the node');
  });
}

function fieldsIn(pod: GuestPod, text: string): JsonFields {
  const refuse = (expected: string): Failure =>
    new Failure(
      pod.node.name,
      `the probe’s output is damaged: expected ${expected}`,
      'check that the images are those of this version of witan',
    );
  try {
    return new JsonField(JSON.parse(text), '', ({ path, expected }) =>
      refuse(`${expected} as ${path}`),
    ).object();
  } catch {
    throw refuse('a JSON object');
  }
}
