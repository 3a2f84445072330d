/** No application starts before the initializer has succeeded; see inject/start-gate.ts. */
import { GATE_PATH, GATE_VOLUME } from '../inject/start-gate.ts';
import {
  EMPTY_GUEST_FILE,
  INITIALIZER_NAME,
  OUTPUT_PATH,
  OUTPUT_VOLUME,
} from '../objects/names.ts';
import {
  isRequired,
  isVolume,
  ofApplications,
  READ_ONLY,
  resolvedMounts,
  unless,
} from './condition.ts';
import type { Guest, Problems } from './condition.ts';

/** The gate's mount point lies on a read-only volume, in which only the initializer creates it. */
export function startGateProblems({ pod }: Guest): Problems {
  return ofApplications(pod, (container) => {
    const { [OUTPUT_PATH]: output, [GATE_PATH]: gate, ...rest } = container.mounts;
    const others = resolvedMounts({ ...container, mounts: rest }).filter(
      ([path, { memory }]) => memory === OUTPUT_VOLUME || `${path}/`.startsWith(`${OUTPUT_PATH}/`),
    );
    const isGate = pod.peerPod
      ? gate?.source === EMPTY_GUEST_FILE && isRequired(gate, READ_ONLY)
      : isVolume(gate, GATE_VOLUME, READ_ONLY);
    return [
      ...unless(isVolume(output, OUTPUT_VOLUME, READ_ONLY), `has no read-only ${OUTPUT_PATH}`),
      ...unless(isGate, `has no mount at ${GATE_PATH}`),
      ...others.map(([path]) => `has another mount of or in ${OUTPUT_PATH}, at ${path}`),
      ...unless(
        container.ended.includes(INITIALIZER_NAME),
        `does not wait for ${INITIALIZER_NAME}`,
      ),
    ];
  });
}
