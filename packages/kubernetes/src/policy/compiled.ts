/**
 * Runs rules that the Open Policy Agent has compiled to WebAssembly, by version 1.2 of its
 * interface: https://www.openpolicyagent.org/docs/wasm. Built-in functions that are no part of the
 * compiled code are not offered; the rules need none.
 */
import { fromUtf8, utf8 } from '@witan/core';

/** Compiled rules with their data. */
export interface CompiledRules {
  readonly entrypoints: ReadonlySet<string>;
  /** Replaces all data. */
  readonly setData: (data: unknown) => void;
  /** The value of a rule; undefined where it has none. */
  readonly evaluate: (entrypoint: string, input: unknown) => unknown;
}

/** Numbers are addresses in the module's memory. */
interface Exports {
  readonly opa_malloc: (size: number) => number;
  readonly opa_json_parse: (text: number, length: number) => number;
  readonly opa_json_dump: (value: number) => number;
  readonly opa_heap_ptr_get: () => number;
  readonly opa_heap_ptr_set: (address: number) => void;
  readonly opa_eval: (
    reserved: number,
    entrypoint: number,
    data: number,
    input: number,
    inputLength: number,
    heap: number,
    format: number,
  ) => number;
  readonly entrypoints: () => number;
}

const PAGE_BYTES = 65_536;
const PAGES = 5;
const JSON_FORMAT = 0;

const modules = new WeakMap<Uint8Array, WebAssembly.Module>();

/** @param code of the module, which is compiled once and must not change afterwards */
export function loadCompiled(code: Uint8Array): CompiledRules {
  const memory = new WebAssembly.Memory({ initial: PAGES });
  const textAt = (address: number): string => {
    const bytes = new Uint8Array(memory.buffer, address);
    return fromUtf8(bytes.slice(0, bytes.indexOf(0)));
  };
  const unknown = (): never => {
    throw new Error('compiled rules ask for a function that is not part of them');
  };
  const builtins = [0, 1, 2, 3, 4].map((count) => [`opa_builtin${count}`, unknown] as const);
  const abort = (address: number): never => {
    throw new Error(`compiled rules gave up: ${textAt(address)}`);
  };
  const env = { memory, opa_abort: abort, opa_println: unknown, ...Object.fromEntries(builtins) };
  const module = modules.get(code) ?? new WebAssembly.Module(Uint8Array.from(code));
  modules.set(code, module);
  const rules = new WebAssembly.Instance(module, { env }).exports as unknown as Exports;
  const write = (value: unknown): readonly [address: number, length: number] => {
    const bytes = utf8(JSON.stringify(value));
    const address = rules.opa_malloc(bytes.length);
    new Uint8Array(memory.buffer).set(bytes, address);
    return [address, bytes.length];
  };
  const read = (address: number): unknown => JSON.parse(textAt(address));
  const ids = read(rules.opa_json_dump(rules.entrypoints())) as Readonly<Record<string, number>>;
  // Heap above this address belongs to one evaluation or to the previous data.
  const base = rules.opa_heap_ptr_get();
  let data = rules.opa_json_parse(...write({}));
  let heap = rules.opa_heap_ptr_get();
  return {
    entrypoints: new Set(Object.keys(ids)),
    setData: (value) => {
      rules.opa_heap_ptr_set(base);
      data = rules.opa_json_parse(...write(value));
      heap = rules.opa_heap_ptr_get();
    },
    evaluate: (entrypoint, input) => {
      const id = ids[entrypoint];
      if (id === undefined) return undefined;
      const text = utf8(JSON.stringify(input));
      const missing = heap + text.length - memory.buffer.byteLength;
      if (missing > 0) memory.grow(Math.ceil(missing / PAGE_BYTES));
      new Uint8Array(memory.buffer).set(text, heap);
      const end = heap + text.length;
      const result = rules.opa_eval(0, id, data, heap, text.length, end, JSON_FORMAT);
      const [first] = read(result) as readonly { readonly result: unknown }[];
      return first?.result;
    },
  };
}
