/** Values that a validation library checks, through the Standard Schema interface. */
import { isObject } from "../core/arguments.ts";
import { copyOf, isSame, type Path } from "./fields.ts";
import { traitsOf } from "./schema-traits.ts";
import { undoingChanges } from "./undo.ts";

/** What a subspace needs of a Standard Schema, such as one of Zod, Valibot or ArkType. */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly "~standard": {
    readonly version: 1;
    readonly validate: (value: unknown) => unknown;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

export interface Issue {
  readonly message: string;
  readonly path?: Iterable<PropertyKey | { readonly key: PropertyKey }> | undefined;
}

export interface Result {
  readonly value?: unknown;
  readonly issues?: readonly Issue[] | undefined;
}

/** Issues that a message names. Its `cause` has all of them. */
const MAX_ISSUES = 3;

export const isSchema = (value: unknown): value is StandardSchema =>
  (isObject(value) || typeof value === "function") &&
  typeof (value as Partial<StandardSchema>)["~standard"]?.validate === "function";

/** Every Zod schema has `encode` and `decode`. It is a codec if its input must be bytes. */
export function isBytesCodec(schema: StandardSchema): boolean {
  const { decode, in: input = schema } = schema as { decode?: unknown; in?: unknown };
  if (typeof decode !== "function" || !isSchema(input)) return false;
  if ((input as { def?: { type?: unknown } }).def?.type !== "custom") return false;
  return accepts(input, new Uint8Array(0)) && !accepts(input, {});
}

export const pathOf = ({ path = [] }: Issue): Path =>
  Array.from(path, (field) => {
    const key: unknown = typeof field === "object" ? field.key : field;
    return typeof key === "number" ? key : String(key);
  });

function issueText(issue: Issue): string {
  const path = pathOf(issue);
  return path.length === 0 ? issue.message : `${path.join(".")}: ${issue.message}`;
}

export const errorOf = (issues: readonly Issue[]): Error =>
  new Error(Array.from(issues).slice(0, MAX_ISSUES).map(issueText).join("; "), { cause: issues });

/** The schema may change `value` in place. */
export function resultOf(schema: StandardSchema, value: unknown): Result {
  const result = schema["~standard"].validate(value) as Result | PromiseLike<Result>;
  if (!("then" in result)) return result;
  result.then(undefined, () => undefined);
  // Zod also returns a promise after an exception.
  throw new Error(
    "a transform or check of the schema threw an exception, or the schema does not validate " +
      "synchronously: parse the value with the schema itself to see which",
  );
}

/** As `resultOf`, but `value` stays as it is. */
function resultKeepingInput(schema: StandardSchema, value: unknown): Result {
  if (!traitsOf(schema).changesInput) return resultOf(schema, value);
  let issues: Result["issues"];
  const output = undoingChanges(value, () => {
    const result = resultOf(schema, value);
    issues = result.issues;
    return issues === undefined ? result.value : undefined;
  });
  return { issues, value: output };
}

/** Returns the schema's output or throws. `value` stays as it is. */
export function validated(schema: StandardSchema, value: unknown): unknown {
  const result = resultKeepingInput(schema, value);
  if (result.issues !== undefined) throw errorOf(result.issues);
  return result.value;
}

export function accepts(schema: StandardSchema, value: unknown): boolean {
  try {
    return resultOf(schema, value).issues === undefined;
  } catch {
    return false;
  }
}

/** Whether the schema makes `expected` of `input`, which it may change. */
export function gives(schema: StandardSchema, input: unknown, expected: unknown): boolean {
  try {
    const { issues, value } = resultOf(schema, input);
    return issues === undefined && isSame(value, expected);
  } catch {
    return false;
  }
}

/** If so, it does not matter whether the value is taken for an input or an output. */
export const reproduces = (schema: StandardSchema, output: unknown): boolean =>
  gives(schema, copyOf(output), output);
