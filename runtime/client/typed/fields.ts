/** The fields of a value by path: finding, comparing and replacing them. No value is changed. */

/** Property names and array indexes, from the root. */
export type Path = readonly (string | number)[];

type Fields = Readonly<Record<string | number, unknown>>;

/** Unlike `instanceof`, it also knows the classes of a test runner's context. */
export const tagOf = (value: unknown): string =>
  Object.prototype.toString.call(value).slice("[object ".length, -1);

export function isPlain(value: unknown): value is Fields {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return false;
  return Object.prototype.toString.call(value) === "[object Object]";
}

/** The fields of a plain object or the items of an array. Other values have none. */
export function childrenOf(value: unknown): readonly (readonly [string | number, unknown])[] {
  if (Array.isArray(value)) return [...value.entries()];
  return isPlain(value) ? Object.entries(value) : [];
}

const childOf = (value: unknown, name: string | number): unknown =>
  typeof value === "object" && value !== null && Object.hasOwn(value, name)
    ? (value as Fields)[name]
    : undefined;

export const fieldAt = (value: unknown, path: Path): unknown => path.reduce(childOf, value);

/** For a call of a transform, which may change its argument. Other instances are shared. */
export function copyOf(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(copyOf);
  if (isPlain(value)) {
    const copy = { ...value };
    for (const name of Object.keys(copy)) copy[name] = copyOf(copy[name]);
    return copy;
  }
  const type: unknown = value.constructor;
  if (type === Set) return new Set(copyOf([...(value as [])]) as []);
  if (type === Map) return new Map(copyOf([...(value as [])]) as []);
  if (type === URL) return new URL((value as URL).href);
  if (tagOf(value) === "Uint8Array") return Uint8Array.prototype.slice.call(value);
  return tagOf(value) === "Date" ? new Date(Number(value)) : value;
}

/** A copy with other fields. Undefined removes a field. A path that has no parent is ignored. */
export function withFields(
  value: unknown,
  fields: readonly (readonly [Path, unknown])[],
  depth: number = 0,
): unknown {
  const whole = fields.find(([path]) => path.length === depth);
  if (whole !== undefined) return whole[1];
  if (fields.length === 0 || !(Array.isArray(value) || isPlain(value))) return value;
  const groups = new Map<string | number, (readonly [Path, unknown])[]>();
  for (const field of fields) {
    const name = field[0][depth]!;
    if (groups.get(name)?.push(field) === undefined) groups.set(name, [field]);
  }
  const child = (name: string | number): unknown => {
    const group = groups.get(name);
    const old = childOf(value, name);
    return group === undefined ? old : withFields(old, group, depth + 1);
  };
  if (Array.isArray(value)) return Array.from(value, (_, index) => child(index));
  const copy: Record<string | number, unknown> = {};
  for (const name of new Set([...Object.keys(value), ...groups.keys()])) {
    const one = child(name);
    if (one !== undefined || !groups.has(name)) define(copy, name, one);
  }
  return copy;
}

/** An assignment to an inherited name, such as `__proto__`, may not define a property. */
function define(
  object: Record<string | number, unknown>,
  name: Path[number],
  value: unknown,
): void {
  if (name in object) {
    const attributes = { configurable: true, enumerable: true, writable: true };
    Object.defineProperty(object, name, { ...attributes, value });
  } else object[name] = value;
}

/** The smallest fields in which two values differ. An undefined field equals a missing one. */
export function differences(a: unknown, b: unknown, path: Path = [], found: Path[] = []): Path[] {
  if (a === b) return found;
  if (Array.isArray(a) && Array.isArray(b) && a.length === b.length) {
    for (let i = 0; i < a.length; i++)
      if (a[i] !== b[i]) differences(a[i], b[i], [...path, i], found);
  } else if (isPlain(a) && isPlain(b)) {
    for (const name of Object.keys(a))
      if (a[name] !== b[name]) differences(a[name], childOf(b, name), [...path, name], found);
    for (const name of Object.keys(b))
      if (!Object.hasOwn(a, name) && b[name] !== undefined) found.push([...path, name]);
  } else if (!isSameLeaf(a, b)) found.push(path);
  return found;
}

export const isSame = (a: unknown, b: unknown): boolean => differences(a, b).length === 0;

function isSameLeaf(a: unknown, b: unknown): boolean {
  if (typeof a !== typeof b) return false;
  const tag = tagOf(a);
  if (tag !== tagOf(b) || Array.isArray(a)) return false;
  // A transform makes its functions anew at each call.
  if (typeof a !== "object") return typeof a === "function" || Object.is(a, b);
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

/** A set of paths, each of which also stands for everything below it. */
export class PathSet {
  readonly #indexes = new Map<string, number>();

  constructor(paths: readonly Path[]) {
    paths.forEach((path, index) => this.#indexes.set(JSON.stringify(path), index));
  }

  /** The index of the outermost path that is `path` or contains it. */
  indexOf(path: Path): number | undefined {
    for (let length = 0; length <= path.length; length++) {
      const index = this.#indexes.get(JSON.stringify(path.slice(0, length)));
      if (index !== undefined) return index;
    }
    return undefined;
  }
}

/** Equal for paths that differ only in the indexes of arrays. */
export const shapeOf = (path: Path): string =>
  JSON.stringify(path.map((name) => (typeof name === "number" ? 0 : name)));

export const pathText = (path: Path): string => (path.length === 0 ? "the value" : path.join("."));
