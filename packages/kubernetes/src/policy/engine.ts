/**
 * Evaluates requests on the owner's machine as the guest agent would, using rules.rego compiled by
 * the Open Policy Agent and the pod's policy data. State is kept between requests.
 */
import { Buffer } from 'node:buffer';
import { gunzipSync } from 'node:zlib';
import { isObject, fieldsOf } from '@witan/core';
import { type Fields } from '../fields.ts';
import { loadCompiled } from './compiled.ts';
import type { PodPolicy } from './document.ts';
import { COMPILED_RULES } from './gen/rules.ts';

/** One guest's policy and its state. */
export interface PolicyEngine {
  /**
   * Whether a request is allowed; an allowed request updates the state.
   * @param message its name, for example `CreateContainerRequest`
   */
  readonly allows: (message: string, request: unknown) => boolean;
  /** The failed conditions, for request types that have several. */
  readonly refusedBy: (message: string, request: unknown) => readonly string[];
  /** The policy state, exposed for tests and for starting in the middle of a pod's lifecycle. */
  state: Fields;
}

interface Operation {
  readonly op: 'add' | 'remove';
  readonly path: string;
  readonly value?: unknown;
}

/** Request types with several conditions, and the rule that lists the failed ones. */
export const EXPLAINED: Readonly<Record<string, string>> = {
  CreateContainerRequest: 'creation_refused_by',
  ExecProcessRequest: 'exec_refused_by',
};

let ownCode: Uint8Array | undefined;

/** @param compiled WebAssembly of the rules, in place of that of this version */
export function openPolicy(pod: PodPolicy, compiled?: Uint8Array): PolicyEngine {
  ownCode ??= gunzipSync(Buffer.from(COMPILED_RULES, 'base64'));
  const policy = loadCompiled(compiled ?? ownCode);
  let loaded: Fields | undefined;
  const ask = (rule: string, request: unknown): unknown => {
    const entrypoint = `agent_policy/${rule}`;
    if (!policy.entrypoints.has(entrypoint)) return undefined;
    if (loaded !== engine.state) policy.setData({ pod, pstate: engine.state });
    loaded = engine.state;
    return policy.evaluate(entrypoint, request);
  };
  const engine: PolicyEngine = {
    state: {},
    allows: (message, request) => {
      const result = ask(message, request);
      if (!isObject(result)) return result === true;
      if (result['allowed'] !== true) return false;
      engine.state = (result['ops'] as readonly Operation[]).reduce(patched, engine.state);
      return true;
    },
    refusedBy: (message, request) => {
      const conditions = ask(EXPLAINED[message] ?? '', request);
      return Array.isArray(conditions) ? conditions.map(String) : [];
    },
  };
  return engine;
}

/** The part of RFC 6902 that the rules use, below /pstate. */
function patched(state: Fields, { op, path, value }: Operation): Fields {
  const [, , ...keys] = path.split('/');
  return changed(state, keys, op === 'add' ? value : undefined);
}

function changed(state: Fields, keys: readonly string[], value: unknown): Fields {
  const [key = '', ...rest] = keys;
  const inner = state[key];
  const next = rest.length === 0 ? value : changed(fieldsOf(inner), rest, value);
  const others = Object.entries(state).filter(([name]) => name !== key);
  return Object.fromEntries(next === undefined ? others : [...others, [key, next]]);
}
