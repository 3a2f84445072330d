/** A guest that takes the requests of the host model, one trial after another. */
import { randomBytes } from 'node:crypto';
import { cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { JsonObject } from '@bufbuild/protobuf';
import { TRIED } from '../../../packages/kubernetes/testing/agent-trials.ts';
import { idOf } from '../../../packages/kubernetes/testing/host/ids.ts';
import type { Asked } from '../../../packages/kubernetes/testing/host.ts';
import { AGENT, callGuest, codecOf } from '../agent.ts';
import { compile } from '../guest-root.ts';
import { startGuest, type Guest } from '../guest.ts';
import { atMostOnce, type Rig } from '../rig.ts';
import type { Reply } from '../ttrpc.ts';
import { observe, type Observation } from './observe.ts';

/** What came of a trial. After a failure, nothing but the network is observed. */
export interface Result {
  readonly observation: Observation;
  readonly failure?: { readonly asked: Asked; readonly reply: Reply };
}

const APP_ID = idOf(TRIED, 'app');
const LAYER = 'policy-trials';
const INVALID_ARGUMENT = 3;

/** The guest's network namespace has no link to the outside, so its registry runs within it. */
const REGISTRY = `echo 127.0.0.1 registry.test >>/etc/hosts
node -e 'http.createServer((_, reply) => reply.end(JSON.stringify(["${LAYER}"])))
  .listen(5000, "127.0.0.1")' >/dev/null 2>&1 &
for try in $(seq 600); do [ -z "$(ss -Hltn sport 5000)" ] || exit 0; sleep .1; done; exit 1`;

const NEW_INTERFACE = `ip link delete peer 2>/dev/null || true
ip link add eth0 address 66:74:9f:6a:96:01 type veth peer name peer; ip link set peer up`;

const prepareImage = atMostOnce(({ directory }) => {
  const layer = join(directory, 'layers', LAYER);
  mkdirSync(layer, { recursive: true });
  compile('guest/pause.c', join(layer, 'app'));
  cpSync(join(layer, 'app'), join(layer, 'ready'));
});

let started = 0;

/** Starts a guest and sends the requests that precede the trials. */
export async function startTried(
  rig: Rig,
  initdata: Uint8Array,
  setUp: readonly Asked[],
): Promise<Guest> {
  prepareImage(rig);
  const guest = await startGuest(rig, { name: `policy-${(started += 1)}`, initdata });
  try {
    if (setUp.length > 0) await guest.shell(REGISTRY);
    for (const asked of setUp) {
      const { code, message } = await send(rig, guest, asked);
      if (code !== 0) throw new Error(`${asked.kind} for ${asked.about}: ${message}`);
    }
    return guest;
  } catch (error) {
    await guest.stop();
    throw error;
  }
}

/** Sends the requests under a new container ID, observes their effect and removes the container. */
export async function runTrial(
  rig: Rig,
  guest: Guest,
  requests: readonly Asked[],
): Promise<Result> {
  const id = randomBytes(32).toString('hex');
  const has = (about: string): boolean => requests.some((one) => one.about === about);
  if (has('network')) await guest.shell(NEW_INTERFACE);
  for (const asked of requests) {
    const reply = await send(rig, guest, asked, id);
    if (reply.code === 0) continue;
    if (has('app')) await remove(rig, guest, id);
    return { observation: await observe(guest, []), failure: { asked, reply } };
  }
  const programs = has('app') ? ['app', 'ready'] : has('SANDBOX') ? ['pause'] : [];
  const seen = [...(await observe(guest, programs))];
  if (has('app')) await remove(rig, guest, id);
  return { observation: new Map(seen.map(([key, text]) => [key, text.replaceAll(id, 'ID')])) };
}

async function remove(rig: Rig, guest: Guest, container_id: string): Promise<void> {
  const steps = { SignalProcess: { signal: 9 }, WaitProcess: {}, RemoveContainer: {} };
  for (const [method, fields] of Object.entries(steps)) {
    const asked = { kind: `${method}Request`, request: { container_id, ...fields }, about: 'app' };
    await send(rig, guest, asked);
  }
}

/** Converts a request from the form that policies see to the one on the wire. */
async function send(rig: Rig, guest: Guest, asked: Asked, id = APP_ID): Promise<Reply> {
  const method = asked.kind.replace(/Request$/, '');
  const { file_type, symlink_target: _, ...fields } = asked.request;
  const data = file_type === undefined ? {} : { data: btoa('ten bytes\n') };
  const text = JSON.stringify({ ...fields, ...data }).replaceAll('"type_":', '"type":');
  const codec = codecOf(rig, AGENT, method);
  let payload: Uint8Array;
  try {
    payload = codec.encodeRequest(JSON.parse(text.replaceAll(APP_ID, id)) as JsonObject);
  } catch (error) {
    // A mutant whose value has the wrong type.
    return { code: INVALID_ARGUMENT, message: String(error), payload: new Uint8Array() };
  }
  return await callGuest(rig, guest, { service: AGENT, method, payload });
}
