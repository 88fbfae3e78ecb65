/**
 * A schema that has returned a field unchanged will do so again, unless its fields depend on each
 * other. So a check of its result needs only the parts of the schema for the changed fields.
 */
import { fieldAt, type Path } from "./fields.ts";
import { isSchema, reproduces, type StandardSchema } from "./schema.ts";
import { childrenOf, isFallback } from "./schema-structure.ts";
import { traitsOf } from "./schema-traits.ts";

/** A field of a result, which its own schema can check alone. */
export interface FieldSchema {
  readonly schema: StandardSchema;
  readonly path: Path;
  readonly value: unknown;
  /** The given paths that lie within the field, relative to it. */
  readonly paths: Path[];
}

/** The fields that hold `paths`, which are in depth-first order. Removed fields are left out. */
export function fieldSchemas(
  schema: StandardSchema,
  output: unknown,
  paths: readonly Path[],
): readonly FieldSchema[] {
  if (paths.length === 0) return [];
  if (traitsOf(schema).spansFields) return [{ schema, path: [], value: output, paths: [...paths] }];
  const fields: FieldSchema[] = [];
  for (const path of paths) {
    const field = fieldSchemaAt(schema, output, path);
    if (field === undefined) continue;
    const last = fields.at(-1);
    if (last?.schema === field.schema && last.value === field.value)
      last.paths.push(...field.paths);
    else fields.push(field);
  }
  return fields;
}

function fieldSchemaAt(root: StandardSchema, output: unknown, path: Path): FieldSchema | undefined {
  let schema = root;
  let value = output;
  let depth = 0;
  for (const name of path) {
    const children = childrenOf(schema);
    if (children === undefined) break;
    const child: unknown = children(name);
    const field = fieldAt(value, [name]);
    if (field === undefined && !isSchema(child)) return undefined;
    if (field === undefined || !isSchema(child)) break;
    schema = child;
    value = field;
    depth += 1;
  }
  return { schema, path: path.slice(0, depth), value, paths: [path.slice(depth)] };
}

/** As `reproduces`, for the result of `input`, from which it differs only at `changed`. */
export function reproducesChanged(
  schema: StandardSchema,
  input: unknown,
  output: unknown,
  changed: readonly Path[],
): boolean {
  const fields = fieldSchemas(schema, output, changed);
  if (!fields.every((field) => explainsChanges(field, input))) return reproduces(schema, output);
  return fields.every((field) => reproduces(field.schema, field.value));
}

/** False if a value was replaced that the field's schema keeps: an enclosing one has done that. */
function explainsChanges({ schema, path, value, paths }: FieldSchema, input: unknown): boolean {
  const given = fieldAt(input, path);
  const isAddedOrRemoved = (at: Path): boolean =>
    (fieldAt(given, at) ?? null) === null || fieldAt(value, at) === undefined;
  return paths.every(isAddedOrRemoved) || traitsOf(schema).replacesValues;
}

/** Whether the schema declares a value to use in place of this field if the field is invalid. */
export function hasFallback(schema: StandardSchema, path: Path): boolean {
  if (isFallback(schema)) return true;
  const child: unknown = path.length > 0 && childrenOf(schema)?.(path[0]!);
  return isSchema(child) && hasFallback(child, path.slice(1));
}
