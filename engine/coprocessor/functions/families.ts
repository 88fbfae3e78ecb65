/** Defines a function once for several kinds. The names of its signatures contain the kind. */
import type { Signatures } from "../expression/expression.ts";
import type { Kind } from "../types/field-type.ts";

const NAMES: Readonly<Record<Kind, string>> = {
  int: "Int",
  real: "Real",
  decimal: "Decimal",
  bytes: "String",
  time: "Time",
  duration: "Duration",
  json: "Json",
  vector: "VectorFloat32",
};

export const NUMERIC_KINDS: readonly Kind[] = ["int", "real", "decimal"];
export const SCALAR_KINDS: readonly Kind[] = [
  ...NUMERIC_KINDS,
  "bytes",
  "time",
  "duration",
  "json",
];
export const ALL_KINDS: readonly Kind[] = [...SCALAR_KINDS, "vector"];

export function forKinds(
  kinds: readonly Kind[],
  define: (kind: Kind, name: string) => Signatures,
): Signatures {
  return Object.fromEntries(kinds.flatMap((kind) => Object.entries(define(kind, NAMES[kind]))));
}
