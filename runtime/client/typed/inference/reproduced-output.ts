/**
 * The usual write: the schema reproduces its output, takes nothing from the clock, and the value
 * has no instances. It needs no final fields, so it is encoded once, without the search of
 * `stored-output.ts`. The bytes are the same.
 */
import { pack, type Packed, unpack } from "../built-ins.ts";
import { decodeStored, encodeEnvelope, type Format } from "../envelope.ts";
import { fieldSchemas } from "../field-schemas.ts";
import { copyOf, fieldAt, isSame } from "../fields.ts";
import { resultOf, type StandardSchema } from "../schema.ts";
import { traitsOf } from "../schema-traits.ts";
import { hasInstances } from "./declared-types.ts";
import { readOutput, type Write } from "./stored-output.ts";
import { possibleClocks, timesSetBy } from "./times.ts";

/** Returns undefined for any other write. */
export function encodeReproduced(
  schema: StandardSchema,
  format: Format,
  write: Write,
): Uint8Array | undefined {
  try {
    return write.isReproduced ? encode(schema, format, write) : undefined;
  } catch {
    // The search meets the same error, and explains or avoids it.
    return undefined;
  }
}

function encode(schema: StandardSchema, format: Format, write: Write): Uint8Array | undefined {
  const { input, output, hasInput, changed } = write;
  if (changed === undefined) return undefined;
  const { spansFields, createsTypes } = traitsOf(schema);
  const packed = pack(output, { nativeTypes: format.nativeTypes });
  const { value, types, isExact } = packed;
  // Only the search shows whether MessagePack or the schema restores these types without notes.
  const isUnknown = format.nativeTypes.length > 0 || (createsTypes && (spansFields || !isExact));
  if ((types.length > 0 && isUnknown) || (!isExact && hasInstances(output))) return undefined;
  const times = possibleClocks(output, hasInput ? { input, changed } : undefined);
  for (const field of fieldSchemas(schema, output, times)) {
    const clocks = timesSetBy(field.schema, field.value, field.paths, [], resultOfCopy);
    if (clocks?.length !== 0) return undefined;
  }
  if (!isExact) {
    const bytes =
      types.length === 0 ? format.encode(output) : encodeEnvelope(format, value, { types });
    const read = readOutput(schema, decodeStored(format, bytes.slice()));
    return isSame(output, read.output) ? bytes : undefined;
  }
  const noted = createsTypes && restoresTypes(schema, output, packed) ? [] : types;
  const bytes = format.encodeExact(value, noted);
  if (!spansFields && !packed.omitsFields) return bytes;
  // The schema may depend on something that is not stored, and that a copy would keep.
  const stored = unpack(decodeStored(format, bytes.slice()).value, noted);
  return gives(schema, stored, output) ? bytes : undefined;
}

const resultOfCopy: typeof resultOf = (schema, value) => resultOf(schema, copyOf(value));

function gives(schema: StandardSchema, stored: unknown, output: unknown): boolean {
  const { issues, value } = resultOf(schema, stored);
  return issues === undefined && isSame(output, value);
}

/** Whether the schema makes each of the types again of its text, as a coercion does. */
function restoresTypes(schema: StandardSchema, output: unknown, { value, types }: Packed): boolean {
  const paths = types.map(([path]) => path);
  return fieldSchemas(schema, output, paths).every((field) =>
    gives(field.schema, copyOf(fieldAt(value, field.path)), field.value),
  );
}
