/** Values that a validation library checks, through the Standard Schema interface. */
import { isObject } from "../../../engine/client/arguments.ts";
import { compareBytes } from "../../../engine/base/bytes.ts";
import type { Codec } from "./codecs.ts";

/** What a subspace needs of a Standard Schema, such as one of Zod, Valibot or ArkType. */
export interface StandardSchema<Input = unknown, Output = Input> {
  /** The properties of version 1 of the standard. */
  readonly "~standard": {
    readonly version: 1;
    readonly validate: (value: unknown) => unknown;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

interface Issue {
  readonly message: string;
  readonly path?: Iterable<PropertyKey | { readonly key: PropertyKey }> | undefined;
}

interface Result {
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
  const accepts = (value: unknown): boolean => {
    try {
      validated(input, value);
      return true;
    } catch {
      return false;
    }
  };
  return accepts(new Uint8Array(0)) && !accepts({});
}

function issueText({ message, path = [] }: Issue): string {
  const keys = Array.from(path, (part) => String(typeof part === "object" ? part.key : part));
  return keys.length === 0 ? message : `${keys.join(".")}: ${message}`;
}

function validated<Output>(schema: StandardSchema<unknown, Output>, value: unknown): Output {
  const result = schema["~standard"].validate(value) as Result | PromiseLike<Result>;
  if ("then" in result) {
    result.then(undefined, () => undefined);
    throw new Error("the schema must validate synchronously");
  }
  const { issues } = result;
  if (issues === undefined) return result.value as Output;
  const named = Array.from(issues).slice(0, MAX_ISSUES).map(issueText);
  throw new Error(named.join("; "), { cause: issues });
}

/**
 * Checks values as they are written and read. It stores the schema's output, so that a default is
 * fixed when it is written. If a read would reject or transform that again, it stores the input.
 */
export function checkedCodec<Input, Output>(
  schema: StandardSchema<Input, Output>,
  format: Codec<unknown>,
): Codec<Output, Input> {
  const decode = (bytes: Uint8Array): Output => validated(schema, format.decode(bytes));
  function stableBytes(output: Output): Uint8Array | undefined {
    try {
      const bytes = format.encode(output);
      return compareBytes(format.encode(decode(bytes)), bytes) === 0 ? bytes : undefined;
    } catch {
      return undefined;
    }
  }
  return {
    decode,
    encode(value) {
      const stable = stableBytes(validated(schema, value));
      if (stable !== undefined) return stable;
      const bytes = format.encode(value);
      try {
        decode(bytes);
      } catch (cause) {
        const remedy = "codecs.msgpack(schema) keeps Date, bigint and Uint8Array";
        const problem = cause instanceof Error ? cause.message : String(cause);
        throw new Error(`a read would reject its stored form (${problem}); ${remedy}`, { cause });
      }
      return bytes;
    },
  };
}
