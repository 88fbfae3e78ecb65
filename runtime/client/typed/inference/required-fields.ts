/**
 * A schema may require a field and accept `undefined` for it. Releases up to 0.11.0 left such a
 * field out, and noted it as derived. A read adds it again, so that the value can be written back.
 */
import { unpack } from "../built-ins.ts";
import type { FinalFields } from "../envelope.ts";
import { fieldAt, isPlain, type Path, withFields } from "../fields.ts";
import type { StandardSchema } from "../schema.ts";
import { revalidate } from "./revalidation.ts";

/** `revalidated` is the schema's result for the placeholders, if it has accepted any. */
export function withRequiredFields(
  schema: StandardSchema,
  read: unknown,
  { transformed, derived, times }: FinalFields,
  revalidated: unknown,
): unknown {
  // The schema has removed a derived field on purpose if it also removes the placeholder.
  const missing = new Set(
    derived.filter(
      (path) =>
        isOwn(read, path) === false &&
        (revalidated === undefined || fieldAt(revalidated, path) !== undefined),
    ),
  );
  if (missing.size === 0) return read;
  const paths = [...missing];
  const completed = unpack(
    withFields(
      read,
      paths.map((path) => [path, null]),
    ),
    paths.map((path) => [path, "Undefined"]),
  );
  const others = [...transformed, ...derived, ...times].filter((path) => !missing.has(path));
  const trial = revalidate(schema, completed, others);
  const isKept =
    trial.type === "valid" &&
    paths.every((at) => isOwn(trial.value, at) === true && fieldAt(trial.value, at) === undefined);
  return isKept ? completed : read;
}

/** Undefined if the path does not name a field of a plain object. */
function isOwn(value: unknown, path: Path): boolean | undefined {
  const name = path.at(-1);
  const parent = fieldAt(value, path.slice(0, -1));
  return typeof name === "string" && isPlain(parent) ? Object.hasOwn(parent, name) : undefined;
}
