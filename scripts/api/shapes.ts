/** Describes the exports of a module by their structure, so that internal types can be renamed. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  API,
  SignatureKind,
  SymbolFlags,
  TypeFlags,
  type Checker,
  type Symbol as TypeSymbol,
  type Type,
} from 'typescript/unstable/sync';
import { toolRoot } from '../gates/gate.ts';

/** A primitive, a literal or a reference `#Name`; a union; or an object. */
export type Shape = string | readonly Shape[] | Members;

/**
 * Keys are properties, parameters `(0)`, the result `=>`, the index signature `[]`, or arguments of
 * a built-in type, such as `Promise<0>`. Optional ones end with `?`.
 */
export interface Members {
  readonly [key: string]: Shape;
}

/** The member of a type with a brand or a private field, which users cannot construct. */
export const OPAQUE = '(opaque)';

/**
 * @param entries absolute paths of modules, by name
 * @returns `MODULE value NAME` and `MODULE type NAME` for each export, and the referenced types
 */
export function exportedShapes(entries: Readonly<Record<string, string>>): Members {
  const directory = mkdtempSync(join(tmpdir(), 'witan-api-'));
  const config = join(directory, 'tsconfig.json');
  const compilerOptions = { types: ['node'], typeRoots: [join(toolRoot, 'node_modules/@types')] };
  const base = join(toolRoot, 'tsconfig.base.json');
  writeFileSync(
    config,
    JSON.stringify({ extends: base, compilerOptions, files: Object.values(entries) }),
  );
  const api = new API({});
  try {
    const project = api.updateSnapshot({ openProjects: [config] }).getProject(config);
    if (project === undefined) throw new Error('TypeScript did not open the project');
    const table = new ShapeTable(project.checker);
    for (const [name, path] of Object.entries(entries)) {
      const file = project.program.getSourceFile(path);
      const module = file && project.checker.getSymbolAtLocation(file);
      if (module === undefined) throw new Error(`${path} is not a module`);
      for (const one of project.checker.getExportsOfModule(module)) table.addExport(name, one);
    }
    return table.shapes;
  } finally {
    api.close();
    rmSync(directory, { recursive: true });
  }
}

class ShapeTable {
  readonly shapes: Record<string, Shape> = {};
  readonly #references = new Map<number, string>();
  readonly #checker: Checker;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  addExport(module: string, exported: TypeSymbol): void {
    const checker = this.#checker;
    const symbol = has(exported, SymbolFlags.Alias) ? checker.getAliasedSymbol(exported) : exported;
    if (has(symbol, SymbolFlags.Value)) {
      this.shapes[`${module} value ${exported.name}`] = this.#shape(
        checker.getTypeOfSymbol(symbol),
      );
    }
    if (has(symbol, SymbolFlags.Type)) {
      this.shapes[`${module} type ${exported.name}`] = this.#shape(
        checker.getDeclaredTypeOfSymbol(symbol),
      );
    }
  }

  #shape(type: Type | undefined): Shape {
    if (type === undefined || type.isErrorType()) throw new Error('an export has a type error');
    const known = this.#references.get(type.id);
    if (known !== undefined) return known;
    if (has(type, TypeFlags.Instantiable))
      return has(type, TypeFlags.StringLike) ? 'string' : 'generic';
    if (has(type, TypeFlags.Boolean) || !has(type, TypeFlags.StructuredType)) {
      return this.#checker.typeToString(type).replaceAll('"', "'");
    }
    const symbol = type.getAliasSymbol() ?? type.getSymbol();
    const named = SymbolFlags.TypeAlias | SymbolFlags.Interface | SymbolFlags.Class;
    if (symbol === undefined || !has(symbol, named) || isExternal(symbol))
      return this.#expand(type);
    let reference = `#${symbol.name}`;
    while (reference in this.shapes) reference += '+';
    this.#references.set(type.id, reference);
    // Reserves the name while the members are expanded.
    this.shapes[reference] = {};
    this.shapes[reference] = this.#expand(type);
    return reference;
  }

  #expand(type: Type): Shape {
    if (type.isUnionType()) return type.getTypes().map((one) => this.#shape(one));
    const parts = type.isIntersectionType() ? type.getTypes() : [];
    const primitive = parts.find((one) => !has(one, TypeFlags.Object));
    if (primitive !== undefined) return `branded ${this.#checker.typeToString(primitive)}`;
    const symbol = type.getSymbol();
    const isBuiltIn =
      symbol !== undefined &&
      has(symbol, SymbolFlags.Interface | SymbolFlags.Class) &&
      isExternal(symbol);
    if (!isBuiltIn && !this.#checker.isTupleType(type))
      return { ...this.#properties(type), ...this.#signatures(type) };
    const name = symbol?.name ?? 'Tuple';
    const values =
      type.isTypeReference() && name !== 'Uint8Array' ? this.#checker.getTypeArguments(type) : [];
    const members = values
      .filter((one) => one !== type)
      .map((one, at) => [`${name}<${at}>`, this.#shape(one)] as const);
    return members.length === 0 ? name : Object.fromEntries(members);
  }

  #properties(type: Type): Members {
    const members: Record<string, Shape> = {};
    for (const property of this.#checker.getPropertiesOfType(type)) {
      if (property.name === 'prototype' || isExternal(property)) continue;
      const name = property.name.replace(/^__@(\w*(?:[iI]terator|[dD]ispose))@\d+$/, '[$1]');
      if (/^(?:__[@#]|#)/.test(name)) members[OPAQUE] = 'true';
      else {
        const key = has(property, SymbolFlags.Optional) ? `${name}?` : name;
        members[key] = this.#shape(this.#checker.getTypeOfSymbol(property));
      }
    }
    const [index] = this.#checker.getIndexInfosOfType(type);
    return index === undefined ? members : { ...members, '[]': this.#shape(index.valueType) };
  }

  #signatures(type: Type): Members {
    const members: Record<string, Shape> = {};
    for (const kind of [SignatureKind.Call, SignatureKind.Construct]) {
      for (const [overload, signature] of this.#checker.getSignaturesOfType(type, kind).entries()) {
        const prefix = (kind === SignatureKind.Construct ? 'new' : '') + '+'.repeat(overload);
        for (const [at, parameter] of signature.getParameters().entries()) {
          const key = `${prefix}(${at})${isOptionalParameter(parameter) ? '?' : ''}`;
          members[key] = this.#shape(this.#checker.getTypeOfSymbol(parameter));
        }
        members[`${prefix}=>`] = this.#shape(this.#checker.getReturnTypeOfSignature(signature));
      }
    }
    return members;
  }
}

function has({ flags }: { readonly flags: number }, mask: number): boolean {
  return (flags & mask) !== 0;
}

function isExternal({ declarations }: TypeSymbol): boolean {
  return declarations.some(({ path }) => path.includes('/node_modules/'));
}

function isOptionalParameter({ valueDeclaration }: TypeSymbol): boolean {
  const node = valueDeclaration?.resolve() as
    Partial<Record<'questionToken' | 'initializer' | 'dotDotDotToken', object>> | undefined;
  return (node?.questionToken ?? node?.initializer ?? node?.dotDotDotToken) !== undefined;
}
