/**
 * A field that had no input is stored as derived. If its value is a default that the schema
 * transforms, a plain `put` would not compute it again but transform it a second time.
 */
import { isPackable } from "../../built-ins.ts";
import { fieldAt, isSame, type Path, PathSet, shapeOf, withFields } from "../../fields.ts";
import { ownTransformsIn } from "./moved-fields.ts";
import { revalidate } from "../revalidation.ts";
import type { StandardSchema } from "../../schema.ts";
import type { Read } from "../stored-output.ts";

/** Each group of fields costs a validation. More than this many are tried together. */
const MAX_GROUPS = 8;

/** Moves such defaults from the derived fields to the transformed ones. */
export function withDefaultsTransformed(schema: StandardSchema, read: Read): Read {
  const { output, transformed, derived } = read;
  if (derived.length === 0) return read;
  const present = derived.filter(
    (path) => fieldAt(output, path) !== undefined && isPackable(fieldAt(output, path)),
  );
  const defaults = new Set(present.filter(ownTransformsIn(schema, output)));
  const others = present.filter((path) => path.length > 0 && !defaults.has(path));
  for (const path of takenAsInputs(schema, read, others)) defaults.add(path);
  const known = new PathSet(transformed);
  return {
    ...read,
    transformed: [...transformed, ...[...defaults].filter((at) => known.indexOf(at) === undefined)],
    derived: derived.filter((path) => !defaults.has(path)),
  };
}

/**
 * The fields whose result changes with the value that the schema is given for them. A field that it
 * computes from other fields does not, and a random one changes even for the same input.
 */
function takenAsInputs(
  schema: StandardSchema,
  { output, transformed, derived, revalidated }: Read,
  paths: readonly Path[],
): readonly Path[] {
  if (paths.length === 0) return paths;
  const resultFor = (input: unknown): unknown => {
    const result = revalidate(schema, input, [...transformed, ...derived]);
    return result.type === "valid" ? result.value : undefined;
  };
  const first = revalidated ?? resultFor(output);
  const differsIn = (result: unknown, path: Path): boolean =>
    !isSame(fieldAt(result, path), fieldAt(first, path));
  const changed = first === undefined ? [] : paths.filter((path) => differsIn(output, path));
  const shapes = [...new Set(changed.map(shapeOf))];
  const groups =
    shapes.length > MAX_GROUPS
      ? [changed]
      : shapes.map((shape) => changed.filter((path) => shapeOf(path) === shape));
  const found = groups.flatMap((group) => {
    const others = group.map((path) => [path, fieldAt(first, path)] as const);
    const result = resultFor(withFields(output, others));
    return group.filter((path) => differsIn(result, path));
  });
  if (found.length === 0) return found;
  const again = resultFor(output);
  return found.filter((path) => !differsIn(again, path));
}
