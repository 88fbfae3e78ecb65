/**
 * A stored instance loses its class unless a schema creates it again. That is allowed where the
 * schema accepts the plain form, as `z.unknown()` does. Otherwise the write is refused, because a
 * read would return another type than the schema declares.
 */
import { isPackable } from "../built-ins.ts";
import {
  differences,
  fieldAt,
  findFields,
  isPlain,
  type Path,
  pathText,
  tagOf,
} from "../fields.ts";
import { revalidate, withFinal } from "./revalidation.ts";
import { passes, type StandardSchema } from "../schema.ts";
import type { Write } from "./stored-output.ts";

const BUILT_INS = new Set(["Array", "Date", "Map", "RegExp", "Set", "Uint8Array", "URL"]);

/** Whether `value` contains something whose class the stored form does not keep. */
export function hasInstances(value: unknown): boolean {
  if (typeof value !== "object") return !isPackable(value);
  if (Array.isArray(value)) return classOf(value) !== "Array" || value.some(hasInstances);
  if (isPlain(value)) return Object.values(value).some(hasInstances);
  return !isPackable(value) || subclassesIn(value).length > 0;
}

/** The fields of `written` that have another value or class in `read`. */
export const lostFields = (written: unknown, read: unknown): readonly Path[] => [
  ...differences(written, read),
  ...subclassesIn(written).filter((path) => subclassesIn(fieldAt(read, path)).length === 0),
];

/** Throws if the subspace's `output` schema accepts the value that is written, but not its read. */
export function checkOutputTypes(output: StandardSchema, written: unknown, read: unknown): void {
  const lost = lostFields(written, read);
  if (lost.length > 0 && !passes(output, read) && passes(output, written))
    throw refusal(written, read, lost);
}

/** Throws if the codec's schema does not accept the `lost` fields in the form that a read gives. */
export function checkInputTypes(
  schema: StandardSchema,
  { input, output, hasInput, isReproduced, kept }: Write,
  read: unknown,
  lost: readonly Path[],
): void {
  if (lost.length === 0 || !(hasInput || isReproduced)) return;
  const result = revalidate(schema, withFinal(input, read, lost), kept);
  // A schema with a fallback value accepts everything, but replaces what has the wrong type.
  const isAccepted =
    result.type === "valid" &&
    lost.every((path) => classOf(fieldAt(result.value, path)) === classOf(fieldAt(read, path)));
  if (!isAccepted) throw refusal(output, read, lost);
}

/** The instances of subclasses of built-in classes. A set or map stands for those that it holds. */
const subclassesIn = (value: unknown): readonly Path[] => findFields(value, isOrHoldsSubclass);

function isOrHoldsSubclass(value: unknown): boolean {
  if (typeof value !== "object" || value === null || isPlain(value)) return false;
  const tag = tagOf(value);
  if (BUILT_INS.has(tag) && classOf(value) !== tag) return true;
  return (tag === "Set" || tag === "Map") && subclassesIn([...(value as [])]).length > 0;
}

/** A `Buffer` and the `Date` of a mocked clock count as the built-in classes that they extend. */
function classOf(value: unknown): string {
  const tag = tagOf(value);
  if (typeof value !== "object" || value === null || Buffer.isBuffer(value)) return tag;
  const type: unknown = value.constructor;
  return typeof type === "function" && type !== Date ? type.name : tag;
}

function refusal(written: unknown, read: unknown, lost: readonly Path[]): Error {
  const changes = lost.slice(0, 3).map((path) => {
    const [before, after] = [written, read].map((value) => classOf(fieldAt(value, path)));
    const how = before === after ? "with other content" : `as ${after}`;
    return `the ${before} in ${pathText(path)} ${how}`;
  });
  return new Error(
    `a read would return ${changes.join(", and ")}, which the schema does not declare: store ` +
      "plain data, let the schema create the instance from its stored form, or pass your own " +
      "{ encode, decode }",
  );
}
