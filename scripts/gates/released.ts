/** The `released` gate: the interface of every release is still there. */
import { brokenShapes } from '../api/compare-shapes.ts';
import { API_DIRECTORY, releasedSurfaces, surfaceOf, type Surface } from '../api/surface.ts';
import { readJson } from './files.ts';
import type { GateReport } from './gate.ts';

/** Lists of findings, by the reason why they are accepted. */
const EXCEPTIONS = `${API_DIRECTORY}/exceptions.json`;

/** Reports each break once, for the newest release that it affects. */
export function checkReleased(root: string, current: Surface = surfaceOf(root)): GateReport {
  const releases = releasedSurfaces(root);
  const breaks = new Map<string, string>();
  for (const [file, { names, types }] of releases) {
    for (const one of [...lostNames(names, current.names), ...brokenShapes(types, current.types)])
      breaks.set(one, file);
  }
  const excepted = Object.values(
    (readJson(root, EXCEPTIONS) ?? {}) as Record<string, string[]>,
  ).flat();
  const findings = [
    ...[...breaks]
      .filter(([message]) => !excepted.includes(message))
      .map(([message, file]) => ({ file, message })),
    ...excepted
      .filter((one) => !breaks.has(one))
      .map((one) => ({ file: EXCEPTIONS, message: `remove the unused exception: ${one}` })),
  ];
  return { checkedCount: releases.size, checkedUnit: 'releases', findings };
}

function lostNames(released: Surface['names'], current: Surface['names']): readonly string[] {
  return Object.entries(released).flatMap(([subject, words]) => {
    const kept = current[subject]?.split(' ');
    if (kept === undefined) return [`${subject} is gone`];
    return words
      .split(' ')
      .filter((word) => word !== '' && !kept.includes(word))
      .map((word) => `${subject}: ${word} is gone`);
  });
}
