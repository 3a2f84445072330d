/**
 * Simulated hardware for guests with the real components. It makes one report a second, as TDX
 * does, and its evidence has no endorsements.
 */
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TIMING_VARIABLE } from '@witan/tee-sim';
import { AGENT, codecOf } from '../agent.ts';
import type { Guest } from '../guest.ts';
import { KEYS, type Registry } from '../registry.ts';
import type { Rig } from '../rig.ts';
import type { Call } from '../ttrpc.ts';

/** The node's processor. */
export const CHIP = 'node';

/** Collects the files of the simulated builds, and returns the directory of the hardware's keys. */
export function prepareHardware(rig: Rig, registry: Registry): string {
  const layers = join(rig.directory, 'layers');
  for (const program of ['coordinator', 'initializer']) {
    const root = join(layers, `real-${program}`);
    for (const layer of registry.layersOf(`registry.test/witan/${program}:any`)) {
      const files = join(layers, layer, 'opt');
      if (existsSync(files)) cpSync(files, join(root, 'opt'), { recursive: true });
    }
    writeFileSync(join(root, KEYS, 'bare-chip'), CHIP);
    const entry = join(root, `opt/witan/dist/bin/witan-${program}.js`);
    writeFileSync(entry, `process.env.${TIMING_VARIABLE} = 'tdx';\n${readFileSync(entry, 'utf8')}`);
  }
  const keys = join(rig.directory, 'hardware');
  cpSync(join(layers, 'coordinator', KEYS), keys, { recursive: true });
  return keys;
}

/**
 * The hub checks digests, so it has to pull the production image. This copies the simulated build
 * into one of Witan's containers, between its creation and its start.
 */
export async function simulateHardware(rig: Rig, guest: Guest, creation: Call): Promise<void> {
  const request = codecOf(rig, AGENT, creation.method).decodeRequest(creation.payload);
  const { container_id: id, OCI: spec } = request as {
    readonly container_id: string;
    readonly OCI: { readonly Annotations: Readonly<Record<string, string>> };
  };
  const image = spec.Annotations['io.kubernetes.cri.image-name'] ?? '';
  const [, program] = /\/witan\/(coordinator|initializer)[@:]/.exec(image) ?? [];
  if (program === undefined) return;
  await guest.shell(`cp -a /images/real-${program}/opt /run/kata-containers/${id}/rootfs`);
}
