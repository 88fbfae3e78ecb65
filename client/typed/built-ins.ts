/** Turns the built-in classes of a schema's output into what JSON can hold, and back. */
import {
  contentOf,
  define,
  isPlain,
  isPlainObject,
  isValidDate,
  fieldAt,
  type Path,
  tagOf,
} from "./fields.ts";

/** Where a packed value stands for a built-in type. Inner fields come first. */
export type Types = readonly (readonly [Path, string])[];

type Fields = Record<string, unknown>;
type Conversions = readonly [(value: never) => unknown, (packed: never) => unknown];

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");

/** By the name that is stored: how to pack a value, and how to unpack it. */
export const TYPES: ReadonlyMap<string, Conversions> = new Map<string, Conversions>([
  ["Undefined", [() => null, () => undefined]],
  ["Number", [String, Number]],
  ["BigInt", [String, BigInt]],
  ["Date", [(date: Date) => date.toJSON(), (text: string | null) => new Date(text ?? NaN)]],
  ["Uint8Array", [base64, (text: string) => new Uint8Array(Buffer.from(text, "base64"))]],
  ["Buffer", [base64, (text: string) => Buffer.from(text, "base64")]],
  ["URL", [String, (text: string) => new URL(text)]],
  ["RegExp", [(x: RegExp) => [x.source, x.flags], (x: [string, string]) => new RegExp(...x)]],
  ["Set", [(set: Set<unknown>) => [...set], (items: []) => new Set(items)]],
  ["Map", [(map: Map<unknown, unknown>) => [...map], (entries: []) => new Map(entries)]],
]);

/** The name in `TYPES`, or undefined. */
export function typeOf(value: unknown): string | undefined {
  if (typeof value === "number" && Number.isFinite(value)) return undefined;
  if (typeof value === "string" || typeof value === "boolean" || isPlain(value)) return undefined;
  const name = Buffer.isBuffer(value) ? "Buffer" : tagOf(value);
  return TYPES.has(name) ? name : undefined;
}

/** True if `unpack` gives the value back, classes included. */
export function isPackable(value: unknown): boolean {
  if (typeof value !== "object") return typeof value !== "function" && typeof value !== "symbol";
  if (isPlain(value)) return Object.values(value).every(isPackable);
  const type = typeOf(value);
  if (type === "Set" || type === "Map") return isPackable([...(value as [])]);
  if (value === null || type !== undefined) return true;
  return Array.isArray(value) && value.every(isPackable);
}

export interface Packed {
  /**
   * The converted value. It shares with the original the objects and arrays that needed no
   * conversion.
   */
  readonly value: unknown;
  readonly types: Types;
  /** If set, a read of the stored form is known to give back an equal value of the same types. */
  readonly isExact: boolean;
  /** A field is not stored, because it is undefined, not enumerable, or a property of a date. */
  readonly omitsFields: boolean;
}

interface PackOptions {
  readonly keepsUndefined?: boolean;
  /** A `Date` or `Uint8Array` stays as it is if this names its type. */
  readonly nativeTypes?: readonly string[];
}

/** An instance of another class becomes its `toJSON()` or its own properties. */
export function pack(whole: unknown, options?: PackOptions): Packed {
  const packer = new Packer(options);
  const value = packer.pack(whole);
  return { value, types: packer.types, isExact: packer.isExact, omitsFields: packer.omitsFields };
}

/** Only a finite number gives 0 if it is subtracted from itself. JSON stores -0 as 0. */
const isKeptAsItIs = (value: unknown): boolean =>
  typeof value === "number"
    ? value - value === 0 && (value !== 0 || 1 / value > 0)
    : typeof value === "string" || typeof value === "boolean" || value === null;

class Packer {
  readonly types: (readonly [Path, string])[] = [];
  isExact = true;
  omitsFields = false;
  readonly #path: Path[number][] = [];
  readonly #keepsUndefined: boolean;
  readonly #nativeTypes: readonly string[] | undefined;

  constructor(options: PackOptions | undefined) {
    this.#keepsUndefined = options?.keepsUndefined === true;
    this.#nativeTypes = options?.nativeTypes;
  }

  pack(value: unknown): unknown {
    if (isKeptAsItIs(value)) return value;
    if (typeof value === "object" && value !== null) {
      if (Array.isArray(value)) return this.#packArray(value);
      if (isPlainObject(value) && !("toJSON" in value)) return this.#packFields(value, undefined);
      const isBytes = Object.getPrototypeOf(value) === Uint8Array.prototype;
      if (isBytes || isValidDate(value)) {
        const type = isBytes ? "Uint8Array" : "Date";
        this.omitsFields ||= !isBytes && Object.keys(value).length > 0;
        return this.#nativeTypes?.includes(type) === true ? value : this.#packAs(type, value);
      }
    }
    this.isExact &&= typeof value === "bigint" || (value === undefined && this.#keepsUndefined);
    const type = typeOf(value);
    if (type !== undefined) return this.#packAs(type, value);
    if (typeof value === "function" || typeof value === "symbol") return null;
    if (typeof value !== "object" || value === null) return value;
    if (isPlain(value)) return this.#packFields(value, {});
    // The format refuses an object whose content is not in its properties.
    const isOpaque = tagOf(value) !== "Object" || Object.keys(value).length === 0;
    return isOpaque && !("toJSON" in value) ? value : this.pack(contentOf(value));
  }

  #packAs(type: string, value: unknown): unknown {
    const content = this.pack(TYPES.get(type)![0](value as never));
    this.types.push([this.#path.slice(), type]);
    return content;
  }

  #packChild(child: unknown, name: Path[number]): unknown {
    this.#path.push(name);
    const packed = this.pack(child);
    this.#path.pop();
    return packed;
  }

  #packArray(items: readonly unknown[]): readonly unknown[] {
    const isOrdinary =
      Object.getPrototypeOf(items) === Array.prototype &&
      !("toJSON" in items) &&
      Object.values(items).length === items.length;
    this.isExact &&= isOrdinary;
    let copy = isOrdinary ? undefined : [...items];
    for (let i = 0; i < items.length; i++) {
      const item = items[i];
      if (isKeptAsItIs(item)) continue;
      const packed = this.#packChild(item, i);
      if (packed !== item) (copy ??= [...items])[i] = packed;
    }
    return copy ?? items;
  }

  /** Without a `target`, the object is copied only once a field has changed. */
  #packFields(object: Readonly<Record<string, unknown>>, target: Fields | undefined): object {
    let copy = target;
    let count = 0;
    for (const name in object) {
      count += 1;
      const field = object[name];
      if ((copy === undefined && isKeptAsItIs(field)) || !Object.hasOwn(object, name)) continue;
      const isLeftOut =
        typeof field === "function" || (field === undefined && !this.#keepsUndefined);
      const packed = isLeftOut ? field : this.#packChild(field, name);
      if (isLeftOut || packed !== field) copy ??= fieldsBefore(object, name);
      if (typeof field === "function") this.isExact = false;
      else if (isLeftOut) this.omitsFields = true;
      else if (copy !== undefined) define(copy, name, packed);
    }
    this.omitsFields ||= Object.getOwnPropertyNames(object).length !== count;
    return copy ?? object;
  }
}

function fieldsBefore(object: Readonly<Fields>, end: string): Fields {
  const copy: Fields = {};
  for (const name in object) {
    if (name === end) break;
    define(copy, name, object[name]);
  }
  return copy;
}

/** Changes `value`, which must have just been decoded. */
export function unpack(value: unknown, types: Types): unknown {
  const root = [value];
  for (const [path, type] of types) {
    const convert = TYPES.get(type)?.[1];
    const parent = path.length === 0 ? root : fieldAt(root[0], path.slice(0, -1));
    const name = path.at(-1) ?? 0;
    if (convert === undefined || !Object.hasOwn(parent ?? {}, name))
      throw new Error(`the stored value has no ${type} that this release can read`);
    // The property exists, so this is an ordinary assignment even for `__proto__`.
    (parent as Fields)[name] = convert((parent as Fields)[name] as never);
  }
  return root[0];
}
