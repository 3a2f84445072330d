/** One-line hints printed after an error. */
import { CodedError } from '@witan/core';
import { CliError } from '../errors.ts';

const TUNNEL_STEP =
  'check the addresses; kubectl port-forward stays connected to one pod, even with svc/NAME, so ' +
  'restart it if that pod was replaced';
const LOOPBACK = /^(?:localhost|127\.[0-9.]+|\[::1\]):/;

/** The reasons of CLIENT_UNREACHABLE that a broken tunnel causes. */
const TUNNEL_REASONS = new Set<unknown>(['CONNECT_FAILED', 'PEER_CLOSED', 'TLS_HANDSHAKE_FAILED']);

/** @returns a line with its newline; empty if there is no hint */
export function nextStepOf(error: unknown): string {
  const nearest = nearestOf(error);
  if (nearest !== '') return `Did you mean ${nearest}?\n`;
  const step = stepOf(error);
  return step === '' ? '' : `Next: ${step}.\n`;
}

/** @returns part of a sentence; empty if there is no hint */
export function stepOf(error: unknown): string {
  if (!(error instanceof CodedError)) return '';
  const nearest = nearestOf(error);
  if (nearest !== '') return `try ${nearest}`;
  const { reason, endpoint } = error.fields;
  const isTunnel =
    error.code === 'CLIENT_UNREACHABLE' &&
    TUNNEL_REASONS.has(reason) &&
    LOOPBACK.test(String(endpoint));
  return isTunnel ? TUNNEL_STEP : (error.nextStep ?? '');
}

function nearestOf(error: unknown): string {
  return error instanceof CliError ? error.nearest.join(' or ') : '';
}
