/**
 * Validates a value of which some fields are final: the schema has already produced them. The
 * Standard Schema interface cannot leave a field out. So the schema is given a placeholder that it
 * accepts there, and its result for that field is discarded.
 */
import { pack } from "../built-ins.ts";
import { copyOf, fieldAt, type Path, PathSet, withFields } from "../fields.ts";
import { type Issue, pathOf, resultKeepingInput, type StandardSchema } from "../schema.ts";

/** Tried in order. Most transforms keep the type, or parse a text. */
const PLACEHOLDERS: readonly ((field: unknown) => unknown)[] = [
  (field) => field,
  (field) => copyOf(pack(field).value),
  (field) => String(pack(field).value),
  (field) => JSON.stringify(pack(field).value),
  (field) => Number(field),
  () => undefined,
  () => "",
  () => 0,
  () => new Date(0),
  () => [],
  () => "a@example.com",
  () => "https://example.com/",
  () => "00000000-0000-4000-8000-000000000000",
  () => "2000-01-01T00:00:00Z",
];

export type Revalidation =
  /** `value` has the schema's results for the placeholders in `input`. */
  | { readonly type: "valid"; readonly input: unknown; readonly value: unknown }
  /** Fields that are not final are invalid. */
  | { readonly type: "invalid"; readonly issues: readonly Issue[] }
  /** The schema accepts no placeholder, and has found nothing else. */
  | { readonly type: "incomplete" };

export function revalidate(
  schema: StandardSchema,
  value: unknown,
  final: readonly Path[],
  validate: typeof resultKeepingInput = resultKeepingInput,
): Revalidation {
  const paths = new PathSet(final);
  const tried = final.map(() => 0);
  let enclosing: readonly Issue[] | undefined;
  for (let round = 0; round < 2 * PLACEHOLDERS.length; round++) {
    // An exception, or an issue of an enclosing union, does not tell which placeholder has failed.
    let failed: readonly number[] = [...final.keys()];
    try {
      const fields = final.map(
        (at, i) => [at, PLACEHOLDERS[tried[i]!]!(fieldAt(value, at))] as const,
      );
      const input = withFields(value, fields);
      const { issues, value: output } = validate(schema, input);
      if (issues === undefined) return { type: "valid", input, value: output };
      const indexes = Array.from(issues, (issue) => paths.indexOf(pathOf(issue)));
      const others = Array.from(issues).filter((_, i) => indexes[i] === undefined);
      if (others.length === 0) failed = indexes as number[];
      else if (others.every((issue) => encloses(pathOf(issue), final))) enclosing ??= others;
      else return { type: "invalid", issues: others };
    } catch {
      // A transform has thrown at a placeholder.
    }
    const next = [...new Set(failed)].filter((index) => tried[index]! < PLACEHOLDERS.length - 1);
    if (next.length === 0) break;
    for (const index of next) tried[index]! += 1;
  }
  return enclosing === undefined ? { type: "incomplete" } : { type: "invalid", issues: enclosing };
}

const encloses = (outer: Path, paths: readonly Path[]): boolean =>
  paths.some((path) => outer.every((name, depth) => path[depth] === name));

/** `result` with the final fields of `value`. */
export const withFinal = (result: unknown, value: unknown, final: readonly Path[]): unknown =>
  withFields(
    result,
    final.map((path) => [path, fieldAt(value, path)]),
  );
