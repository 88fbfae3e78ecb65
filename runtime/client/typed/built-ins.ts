/** Turns the built-in classes of a schema's output into what JSON can hold, and back. */
import { contentOf, define, isPlain, fieldAt, type Path, tagOf } from "./fields.ts";

/** Where a packed value stands for a built-in type. Inner fields come first. */
export type Types = readonly (readonly [Path, string])[];

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");

/** By the name that is stored: how to pack a value, and how to unpack it. */
const TYPES = new Map<string, readonly [(value: never) => unknown, (packed: never) => unknown]>([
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

function typeOf(value: unknown): string | undefined {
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

/** An instance of another class becomes its `toJSON()` or its own properties. */
export function pack(
  whole: unknown,
  options?: { readonly keepsUndefined: boolean },
): { readonly value: unknown; readonly types: Types } {
  const types: (readonly [Path, string])[] = [];
  const path: Path[number][] = [];
  function packedChild(child: unknown, name: Path[number]): unknown {
    path.push(name);
    const result = packed(child);
    path.pop();
    return result;
  }
  function packed(value: unknown): unknown {
    const type = typeOf(value);
    if (type !== undefined) {
      const content = packed(TYPES.get(type)![0](value as never));
      types.push([[...path], type]);
      return content;
    }
    if (typeof value === "function" || typeof value === "symbol") return null;
    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return Array.from(value, packedChild);
    if (!isPlain(value)) {
      // The format refuses an object whose content is not in its properties.
      const isOpaque = tagOf(value) !== "Object" || Object.keys(value).length === 0;
      return isOpaque && !("toJSON" in value) ? value : packed(contentOf(value));
    }
    const copy = {};
    for (const name of Object.keys(value)) {
      const field = value[name];
      if ((field !== undefined || options?.keepsUndefined === true) && typeof field !== "function")
        define(copy, name, packedChild(field, name));
    }
    return copy;
  }
  return { value: packed(whole), types };
}

/** Changes `value`, which must have just been decoded. */
export function unpack(value: unknown, types: Types): unknown {
  const root = [value];
  for (const [path, type] of types) {
    const convert = TYPES.get(type)?.[1];
    const parent = fieldAt(root, [0, ...path].slice(0, -1));
    const name = path.at(-1) ?? 0;
    if (convert === undefined || !Object.hasOwn(parent ?? {}, name))
      throw new Error(`the stored value has no ${type} that this release can read`);
    Object.defineProperty(parent, name, { value: convert(fieldAt(parent, [name]) as never) });
  }
  return root[0];
}
