/** Finds the changes of exported types that can break a program written against a release. */
import { OPAQUE, type Members, type Shape } from './shapes.ts';

/** Who creates a value. That is unknown for a type by itself, so only removals count there. */
type Source = 'library' | 'user' | 'unknown';

const OPPOSITE = { library: 'user', user: 'library', unknown: 'unknown' } as const;
const PARAMETER = /\(\d+\)$/;
const LITERAL = /^['\d-]/;

/** One line for each break, which starts with the nearest named type. */
export function brokenShapes(released: Members, current: Members): readonly string[] {
  const comparison = new Comparison(released, current);
  const exported = Object.entries(released).filter(([name]) => !name.startsWith('#'));
  const breaks = exported.flatMap(([name, before]) => {
    const after = current[name];
    if (after === undefined) return [`${name} is gone`];
    return comparison.compare(
      name,
      before,
      after,
      name.includes(' value ') ? 'library' : 'unknown',
    );
  });
  return [...new Set(breaks)];
}

class Comparison {
  readonly #released: Members;
  readonly #current: Members;
  readonly #results = new Map<string, readonly string[]>();

  constructor(released: Members, current: Members) {
    this.#released = released;
    this.#current = current;
  }

  compare(path: string, before: Shape, after: Shape, source: Source): readonly string[] {
    if (!isReference(before)) return this.#compareUnions(path, before, after, source);
    const key = JSON.stringify([before, after, source]);
    if (!this.#results.has(key)) {
      // A recursive type is assumed to match while it is being compared.
      this.#results.set(key, []);
      const name = before.replaceAll(/[#+]/g, '');
      this.#results.set(
        key,
        this.#compareUnions(name, targetOf(this.#released, before), after, source),
      );
    }
    return this.#results.get(key) ?? [];
  }

  #compareUnions(path: string, before: Shape, after: Shape, source: Source): readonly string[] {
    const [olds, news] = [alternatives(this.#released, before), alternatives(this.#current, after)];
    const lost = olds.flatMap((old) => {
      if (typeof old === 'string' && !isReference(old)) {
        const mayGo = source !== 'user' && (old === 'undefined' || old === 'null');
        return mayGo || includes(news, old) ? [] : [`${path} is no longer ${old}`];
      }
      const attempts = news
        .filter(isObject)
        .map((one) =>
          isReference(old)
            ? this.compare(path, old, one, source)
            : this.#compareMembers(
                path,
                old as Members,
                targetOf(this.#current, one) as Members,
                source,
              ),
        );
      return (
        attempts.toSorted((a, b) => a.length - b.length)[0] ?? [`${path} is no longer an object`]
      );
    });
    // New literals, such as error codes, and new variants of a union are compatible.
    const added = news.filter((one) =>
      isObject(one)
        ? !olds.some(isObject)
        : !LITERAL.test(one as string) && !includes(olds, one as string),
    );
    if (source !== 'library' || added.length === 0) return lost;
    return [
      ...lost,
      `${path} can now be ` +
        added.map((one) => (isObject(one) ? 'an object' : (one as string))).join(' or '),
    ];
  }

  #compareMembers(path: string, before: Members, after: Members, given: Source): readonly string[] {
    const keys = Object.keys({ ...before, ...after }).map((key) => key.replace(/\?$/, ''));
    const own = OPAQUE in before ? 'library' : given;
    const breaks = [...new Set(keys)].flatMap((key) => {
      const source = PARAMETER.test(key) ? OPPOSITE[own] : own;
      const [old, now] = [before, after].map((members) => members[key] ?? members[`${key}?`]);
      const at = `${path}.${key}`;
      if (source === 'user' && key in after && !(key in before)) return [`${at} is now required`];
      if (old === undefined || key === OPAQUE) return [];
      if (now === undefined) return [`${at} is gone`];
      return this.compare(at, old, now, source);
    });
    return [...new Set(breaks)];
  }
}

function isReference(shape: Shape): shape is `#${string}` {
  return typeof shape === 'string' && shape.startsWith('#');
}

function isObject(alternative: Shape): boolean {
  return typeof alternative !== 'string' || isReference(alternative);
}

function targetOf(table: Members, shape: Shape): Shape {
  const target = isReference(shape) ? table[shape] : shape;
  if (target === undefined) throw new Error(`${JSON.stringify(shape)} is not defined`);
  return target;
}

/** The members of a union. Only references to objects are kept, since those can be recursive. */
function alternatives(table: Members, shape: Shape): readonly Shape[] {
  const target = targetOf(table, shape);
  if (Array.isArray(target)) return target.flatMap((one: Shape) => alternatives(table, one));
  if (target === 'boolean') return ['false', 'true'];
  return [typeof target === 'string' ? target : shape];
}

function includes(union: readonly Shape[], primitive: string): boolean {
  const wider = primitive
    .replace(/^'.*/, 'string')
    .replace(/^-?\d.*/, 'number')
    .replace('branded ', '');
  return [primitive, wider, 'unknown'].some((one) => union.includes(one));
}
