/**
 * Whether a schema still validates with the functions of its library. A wrapper may copy the
 * structure of a schema and add a transform, which the structure then does not show. The libraries
 * make these functions anew for each schema, so only their source text identifies them. A text that
 * is not recognized costs only speed.
 */
import type { SchemaNode } from "./schema-structure.ts";

const validateOf = (node: SchemaNode): unknown => node["~standard"].validate;

const isDefinedIn = (outer: unknown, inner: unknown): boolean =>
  typeof outer === "function" &&
  !String(inner).includes("[native code]") &&
  String(outer).includes(String(inner));

export function isOriginalZod4(node: SchemaNode): boolean {
  if (!Object.hasOwn(node, "_zod")) return false;
  const { constr: Schema, def } = node["_zod"];
  // A check may register its schema, as `z.meta` does.
  const copy = new Schema(Object.create(def, { checks: { value: [], enumerable: true } }));
  return String(validateOf(node)) === String(validateOf(copy));
}

/** Each class of Zod 3 directly extends the class that defines `validate`. */
export function isOriginalZod3(node: SchemaNode): boolean {
  const base: SchemaNode = Object.getPrototypeOf(Object.getPrototypeOf(node));
  return !Object.hasOwn(node, "_parse") && isDefinedIn(base?.constructor, validateOf(node));
}

/** Without spaces and comments. It only returns the result of `~run`. */
const VALIBOT_VALIDATE =
  /^(validate)?\(?[\w$]+\)?(=>|\{return)[\w$]+\[.~run.\]\(\{value(:[\w$]+)?\},[\w$]+\(\)\);?\}?$/;

/**
 * For a schema or an action. Its `reference` is the function that has made it, except in a pipe.
 */
export function isOriginalValibot(node: SchemaNode): boolean {
  if (node.kind === "metadata") return true;
  const run: unknown = node["~run"];
  const hasOriginalRun =
    node.pipe === undefined
      ? isDefinedIn(node.reference, run)
      : String(run).includes(".abortPipeEarly");
  if (!hasOriginalRun || node.kind !== "schema") return hasOriginalRun;
  return VALIBOT_VALIDATE.test(String(validateOf(node)).replace(/\s|\/\*.*?\*\//g, ""));
}

/** A getter of the base class defines `validate`. Constraints are nodes that have none. */
export function isOriginalArkType(node: SchemaNode): boolean {
  if (!("~standard" in node)) return true;
  let base: object = node;
  while ("~standard" in Object.getPrototypeOf(base)) base = Object.getPrototypeOf(base);
  const property: SchemaNode = Object.getOwnPropertyDescriptor(base, "~standard");
  return base !== node && isDefinedIn(property.get, validateOf(node));
}
