/** The fields of a value by path: finding, copying and comparing them. */

/** Property names and array indexes, from the root. */
export type Path = readonly (string | number)[];

type Fields = Readonly<Record<string | number, unknown>>;

/** Unlike `instanceof`, it also knows the classes of a test runner's context. */
export const tagOf = (value: unknown): string =>
  Object.prototype.toString.call(value).slice("[object ".length, -1);

/** The usual case of `isPlain`, which needs no tag. An `arguments` object has `callee`. */
export const isPlainObject = (value: object): value is Fields =>
  Object.getPrototypeOf(value) === Object.prototype &&
  !(Symbol.toStringTag in value) &&
  !("callee" in value);

export function isPlain(value: unknown): value is Fields {
  if (typeof value !== "object" || value === null) return false;
  if (isPlainObject(value)) return true;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return false;
  return Object.prototype.toString.call(value) === "[object Object]";
}

/** False also for an instance of a subclass, and for a date with a `toJSON` of its own. */
export const isValidDate = (value: object): boolean =>
  Object.getPrototypeOf(value) === Date.prototype &&
  !Object.hasOwn(value, "toJSON") &&
  !Number.isNaN((value as Date).getTime());

/** Deeper values count as not plain, which also ends the walk of a cycle. */
export const MAX_PLAIN_DEPTH = 32;

/** Whether `value` consists only of what JSON holds as it is. */
export function isPlainData(value: unknown, depth: number = 0): boolean {
  if (typeof value !== "object")
    return typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
  if (value === null) return true;
  if (depth === MAX_PLAIN_DEPTH || "toJSON" in value) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (Array.isArray(value)) {
    for (const item of value) if (!isPlainData(item, depth + 1)) return false;
    return prototype === Array.prototype;
  }
  if (prototype !== Object.prototype || !isPlain(value)) return false;
  for (const name in value) if (!isPlainData(value[name], depth + 1)) return false;
  return true;
}

const childOf = (value: unknown, name: string | number): unknown =>
  typeof value === "object" && value !== null && Object.hasOwn(value, name)
    ? (value as Fields)[name]
    : undefined;

export function fieldAt(value: unknown, path: Path): unknown {
  let field = value;
  for (const name of path) field = childOf(field, name);
  return field;
}

/** The outermost fields that match, with `prefix` before their paths. */
export function findFields(
  value: unknown,
  matches: (field: unknown) => boolean,
  prefix: Path = [],
): Path[] {
  const found: Path[] = [];
  const path = [...prefix];
  function visitChild(name: Path[number], child: unknown): void {
    path.push(name);
    visit(child);
    path.pop();
  }
  function visit(field: unknown): void {
    if (matches(field)) found.push([...path]);
    else if (Array.isArray(field)) for (let i = 0; i < field.length; i++) visitChild(i, field[i]);
    else if (isPlain(field)) for (const name of Object.keys(field)) visitChild(name, field[name]);
  }
  visit(value);
  return found;
}

/** For a call of a transform, which may change its argument. Other instances are shared. */
export function copyOf(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(copyOf);
  if (isPlain(value)) {
    const copy = { ...value };
    for (const name of Object.keys(copy))
      if (typeof copy[name] === "object") copy[name] = copyOf(copy[name]);
    return copy;
  }
  const type: unknown = value.constructor;
  if (type === Set) return new Set(copyOf([...(value as [])]) as []);
  if (type === Map) return new Map(copyOf([...(value as [])]) as []);
  if (type === URL) return new URL((value as URL).href);
  if (tagOf(value) === "Uint8Array") return Uint8Array.prototype.slice.call(value);
  return tagOf(value) === "Date" ? new Date(Number(value)) : value;
}

/** Changes `value`, and returns it, or `field` for the empty path. A missing parent is ignored. */
export function setField(value: unknown, path: Path, field: unknown): unknown {
  if (path.length === 0) return field;
  const parent = fieldAt(value, path.slice(0, -1));
  if (isPlain(parent) || Array.isArray(parent)) define(parent as {}, path.at(-1)!, field);
  return value;
}

/** An assignment to an inherited name, such as `__proto__`, may not define a property. */
export function define(
  object: Record<string | number, unknown>,
  name: Path[number],
  value: unknown,
): void {
  if (name in object) {
    const attributes = { configurable: true, enumerable: true, writable: true };
    Object.defineProperty(object, name, { ...attributes, value });
  } else object[name] = value;
}

/** Mutable. */
interface Comparison {
  readonly found: Path[];
  /** A stack. */
  readonly path: Path[number][];
  /** The comparison stops soon after it has found this many. */
  readonly limit: number;
  /**
   * Whether an object of the first value has a field that is not enumerable, or a prototype other
   * than `Object.prototype`. Undefined: not asked.
   */
  hasHidden: boolean | undefined;
}

/** The smallest fields in which two values differ. An undefined field equals a missing one. */
export function differences(a: unknown, b: unknown): Path[] {
  const found: Path[] = [];
  compare(a, b, { found, path: [], limit: Infinity, hasHidden: undefined });
  return found;
}

/**
 * What a schema has changed. Undefined if the input has fields that are not enumerable, or inherits
 * other fields than a stored object: a schema reads them, but they are neither compared nor stored.
 */
export function changesOf(input: unknown, output: unknown): Path[] | undefined {
  const comparison: Comparison = { found: [], path: [], limit: Infinity, hasHidden: false };
  compare(input, output, comparison);
  return comparison.hasHidden === true ? undefined : comparison.found;
}

export function isSame(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  const found: Path[] = [];
  compare(a, b, { found, path: [], limit: 1, hasHidden: undefined });
  return found.length === 0;
}

function compare(a: unknown, b: unknown, comparison: Comparison): void {
  const { found, path } = comparison;
  if (a === b || found.length >= comparison.limit) return;
  if (Array.isArray(a) && Array.isArray(b) && a.length === b.length) {
    for (let i = 0; i < a.length; i++) {
      if (a[i] === b[i]) continue;
      path.push(i);
      compare(a[i], b[i], comparison);
      path.pop();
    }
  } else if (isPlain(a) && isPlain(b)) {
    const others = Object.keys(b);
    let count = 0;
    let hasSameNames = true;
    for (const name in a) {
      // Unlike `Object.hasOwn`, this costs nothing within the loop.
      if (!Object.prototype.hasOwnProperty.call(a, name)) continue;
      hasSameNames &&= name === others[count];
      count += 1;
      const field = a[name];
      if (field === b[name]) continue;
      path.push(name);
      compare(field, childOf(b, name), comparison);
      path.pop();
    }
    if (comparison.hasHidden === false) {
      comparison.hasHidden =
        Object.getOwnPropertyNames(a).length > count ||
        Object.getPrototypeOf(a) !== Object.prototype;
    }
    for (let i = hasSameNames ? count : 0; i < others.length; i++) {
      const name = others[i]!;
      if (!Object.hasOwn(a, name) && b[name] !== undefined) found.push([...path, name]);
    }
  } else if (!isSameLeaf(a, b)) found.push(path.slice());
}

function isSameLeaf(a: unknown, b: unknown): boolean {
  if (typeof a !== typeof b) return false;
  if (typeof a !== "object" && typeof a !== "function") return Object.is(a, b);
  const tag = tagOf(a);
  if (tag !== tagOf(b) || Array.isArray(a)) return false;
  // A transform makes its functions anew at each call.
  if (typeof a === "function") return true;
  if (tag === "Date") return Object.is(Number(a), Number(b));
  if (tag === "Uint8Array") return Buffer.compare(a as Uint8Array, b as Uint8Array) === 0;
  if (tag === "Set" || tag === "Map") return isSame([...(a as [])], [...(b as [])]);
  if (Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)) return false;
  if (tag === "RegExp") return (a as RegExp).toString() === (b as RegExp).toString();
  return isSame(contentOf(a!), contentOf(b!));
}

/** What JSON stores of an instance of a class. */
export function contentOf(instance: object): unknown {
  const { toJSON } = instance as { readonly toJSON?: unknown };
  return typeof toJSON === "function" ? toJSON.call(instance) : { ...instance };
}

export const pathText = (path: Path): string => (path.length === 0 ? "the value" : path.join("."));
