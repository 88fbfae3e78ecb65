/** A codec that validates with a schema, and stores the schema's output. */
import { type CodecCall, currentCall } from "./codec-call.ts";
import type { Codec } from "./codecs.ts";
import type { Format } from "./envelope.ts";
import { storeWithInstances } from "./instances.ts";
import { copyOf, differences, isSame, type Path, pathText } from "./fields.ts";
import { PlainPut } from "./guessing/plain-put.ts";
import {
  errorOf,
  isSchema,
  reproduces,
  resultOf,
  type StandardSchema,
  validated,
} from "./schema.ts";
import { readOutput, writeOf, type Write } from "./stored-output.ts";

/** Paths that a warning names. */
const MAX_PATHS = 5;

export function checkedCodec<Input, Output>(
  schema: StandardSchema<Input, Output>,
  format: Format,
): Codec<Output, Input> {
  let hasWarned = false;
  function checked(value: unknown, call: CodecCall | undefined): Write {
    if (call?.side === undefined) return plainPut.check(value, call);
    if (call.side === "input") return writeOf(schema, value);
    const output = call.isChecked !== true ? ownOutput(schema, value) : value;
    const isReproduced = call.isChecked !== true || reproduces(schema, output);
    return { input: output, output, hasInput: false, isReproduced, kept: [] };
  }
  const codec: Codec<Output, Input> = {
    encode(value) {
      const { bytes, inputs } = storeWithInstances(schema, format, checked(value, currentCall()));
      if (inputs.length > 0 && !hasWarned) {
        hasWarned = true;
        warnOfInputs(inputs);
      }
      return bytes;
    },
    decode(bytes) {
      const read = readOutput(schema, format, bytes);
      plainPut.remember(read, currentCall());
      return read.output as Output;
    },
  };
  const plainPut: PlainPut = new PlainPut(schema, codec);
  return codec;
}

/**
 * Without a schema of outputs, only a value that the schema returns unchanged is known to be one.
 */
function ownOutput(schema: StandardSchema, value: unknown): unknown {
  const { issues, value: output } = resultOf(schema, copyOf(value));
  if (issues === undefined && isSame(output, value)) return value;
  const problem =
    issues === undefined
      ? `the schema changes ${pathText(differences(value, output)[0]!)}`
      : errorOf(issues).message;
  const remedy =
    "if the schema transforms values, give the subspace a schema of the results as `output`";
  throw new Error(`${problem}; ${remedy}`, { cause: issues });
}

/** The result of a subspace's `output` schema. */
export function checkedOutput(outputSchema: unknown, value: unknown): unknown {
  if (!isSchema(outputSchema)) throw new Error("`output` must be a Standard Schema");
  const output = validated(outputSchema, value);
  if (reproduces(outputSchema, output)) return output;
  throw new Error(
    "the schema `output` must accept its own result unchanged: remove its transforms",
  );
}

function warnOfInputs(paths: readonly Path[]): void {
  const named = paths.slice(0, MAX_PATHS).map(pathText).join(", ");
  process.emitWarning(
    `a schema makes an instance of a class, which cannot be stored. The input of ${named}` +
      `${paths.length > MAX_PATHS ? " and others" : ""} is stored instead, and each read transforms it`,
    "RutileWarning",
  );
}
