/**
 * A field that had no input is stored as derived. If its value is a default that the schema
 * transforms, a plain `put` would not compute it again but transform it a second time.
 */
import { isPackable } from "./built-ins.ts";
import { fieldAt, isSame, type Path, PathSet, withFields } from "./fields.ts";
import { transformsIn } from "./moved-fields.ts";
import { revalidate } from "./revalidation.ts";
import type { StandardSchema } from "./schema.ts";
import type { Read } from "./stored-output.ts";

/** Moves such defaults from the derived fields to the transformed ones. */
export function withDefaultsTransformed(schema: StandardSchema, read: Read): Read {
  const { output, transformed, derived } = read;
  if (derived.length === 0) return read;
  const transformsAt = transformsIn(schema, output);
  const present = derived.filter(
    (path) => fieldAt(output, path) !== undefined && isPackable(fieldAt(output, path)),
  );
  const hasOnlyOwnTransform = (path: Path): boolean =>
    transformsAt(path).length > 0 &&
    path.every((_, length) => transformsAt(path.slice(0, length)).length === 0);
  const defaults = new Set(present.filter(hasOnlyOwnTransform));
  const others = present.filter((path) => path.length > 0 && !defaults.has(path));
  for (const path of madeOnlyIfOmitted(schema, read, others)) defaults.add(path);
  const known = new PathSet(transformed);
  return {
    ...read,
    transformed: [...transformed, ...[...defaults].filter((at) => known.indexOf(at) === undefined)],
    derived: derived.filter((path) => !defaults.has(path)),
  };
}

/**
 * The fields that the schema changes if it is given them, and reproduces if they are left out. A
 * field that it computes from other fields gets the same value in both cases.
 */
function madeOnlyIfOmitted(
  schema: StandardSchema,
  { output, transformed }: Read,
  paths: readonly Path[],
): readonly Path[] {
  if (paths.length === 0) return paths;
  const reproducedFrom = (input: unknown): ReadonlySet<Path> => {
    const result = revalidate(schema, input, transformed);
    const isKept = (at: Path): boolean =>
      result.type === "valid" && isSame(fieldAt(result.value, at), fieldAt(output, at));
    return new Set(paths.filter(isKept));
  };
  const ifGiven = reproducedFrom(output);
  const changed = paths.filter((path) => !ifGiven.has(path));
  if (changed.length === 0) return changed;
  const omitted = changed.map((path) => [path, undefined] as const);
  const ifOmitted = reproducedFrom(withFields(output, omitted));
  return changed.filter((path) => ifOmitted.has(path));
}
