/** The annotations that denials suggest. Each list is empty if no annotation would help. */
import { isIP } from 'node:net';
import { isDnsName, isReservedMeshPort } from '@witan/manifest';
import { isRoutable } from '../addresses.ts';
import type { Denial } from './telemetry.ts';

const DNS_PORT = 53;
/** The name of a StatefulSet's pod before that of its Service. */
const MEMBER_PREFIX = /^[^.]+-\d+\.(?=[^.]+$)/;

/** The part of a denial that offers these alternatives. */
export function advise(workload: string, choices: readonly string[]): Pick<Denial, 'annotation'> {
  return choices.length === 0 ? {} : { annotation: { text: choices.join('" or "'), workload } };
}

/** @param host a name or an address outside the mesh */
export function egressAdvice(host: string, port: number | 'PORT'): readonly string[] {
  const isValid = isIP(host) === 0 ? isDnsName(host) : isRoutable(host);
  const text = `witan.dev/egress: ${isIP(host) === 6 ? `[${host}]` : host}:${port}`;
  return isValid && port !== DNS_PORT ? [text] : [];
}

/** For a call to a pod's address. */
export function podAdvice(workload: string, port: number): readonly string[] {
  return isReservedMeshPort(port) ? [] : [`witan.dev/calls-pods: ${workload}:${port}`];
}

/** A sidecar knows only the Services that it calls, so any other may be in the mesh or outside. */
export function nameAdvice(name: string, clusterDomain: string): readonly string[] {
  if (!isDnsName(name) || name.endsWith('.arpa')) return [];
  const short = name.replace(`.svc.${clusterDomain}`, '').replace(/\.svc$/, '');
  if (short === 'kubernetes.default') return egressAdvice(`${short}.svc`, 443);
  const labels = (short === name ? name.replace(MEMBER_PREFIX, '') : short).split('.');
  const mayBeService = short !== name || labels.length <= 2;
  const calls = mayBeService ? [`witan.dev/calls: ${labels.slice(-2).join('.')}:PORT`] : [];
  return [...calls, ...egressAdvice(name, 'PORT')];
}
