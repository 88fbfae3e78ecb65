/**
 * A field that had no input is stored as derived. If its value is a default that the schema
 * transforms, a plain `put` would not compute it again but transform it a second time.
 */
import { isPackable } from "./built-ins.ts";
import { fieldAt, isSame, type Path, PathSet, shapeOf, withFields } from "./fields.ts";
import { ownTransformsIn } from "./moved-fields.ts";
import { revalidate } from "./revalidation.ts";
import type { StandardSchema } from "./schema.ts";
import type { Read } from "./stored-output.ts";

/** Moves such defaults from the derived fields to the transformed ones. */
export function withDefaultsTransformed(schema: StandardSchema, read: Read): Read {
  const { output, transformed, derived } = read;
  if (derived.length === 0) return read;
  const present = derived.filter(
    (path) => fieldAt(output, path) !== undefined && isPackable(fieldAt(output, path)),
  );
  const defaults = new Set(present.filter(ownTransformsIn(schema, output)));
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
 * The fields that the schema reproduces if they are left out, and changes if it is given them. A
 * field that it computes from other fields gets the same value in both cases.
 */
function madeOnlyIfOmitted(
  schema: StandardSchema,
  { output, transformed }: Read,
  paths: readonly Path[],
): readonly Path[] {
  if (paths.length === 0) return paths;
  function reproducedWith(given: (path: Path) => boolean): (path: Path) => boolean {
    const omitted = paths.filter((path) => !given(path)).map((path) => [path, undefined] as const);
    const result = revalidate(schema, withFields(output, omitted), transformed);
    return (at) =>
      result.type === "valid" && isSame(fieldAt(result.value, at), fieldAt(output, at));
  }
  const candidates = paths.filter(reproducedWith(() => false));
  // One validation answers for all items of an array.
  return [...new Set(candidates.map(shapeOf))].flatMap((shape) => {
    const hasShape = (path: Path): boolean => shapeOf(path) === shape;
    const isReproduced = reproducedWith(hasShape);
    return candidates.filter((path) => hasShape(path) && !isReproduced(path));
  });
}
