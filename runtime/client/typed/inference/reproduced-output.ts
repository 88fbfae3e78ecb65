/**
 * The usual write: the schema reproduces its output, takes nothing from the clock, and the value
 * has no instances. It needs no final fields, so it is encoded once, without the search of
 * `stored-output.ts`. The bytes are the same.
 */
import { pack } from "../built-ins.ts";
import { decodeStored, encodeEnvelope, type Format, isNative } from "../envelope.ts";
import { fieldSchemas } from "../field-schemas.ts";
import { isSame } from "../fields.ts";
import { reproduces, type StandardSchema } from "../schema.ts";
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
  const { value, types, isExact } = pack(output);
  const isPlain = isNative(format, types);
  // Only a trial shows whether the schema or MessagePack restores the types without notes.
  if (!isPlain && (createsTypes || format.nativeTypes.length > 0)) return undefined;
  if (!isExact && hasInstances(output)) return undefined;
  const times = possibleClocks(output, hasInput ? { input, changed } : undefined);
  for (const field of fieldSchemas(schema, output, times))
    if (timesSetBy(field.schema, field.value, field.paths, [])?.length !== 0) return undefined;
  if (!isExact) {
    const bytes = isPlain ? format.encode(output) : encodeEnvelope(format, value, { types });
    const read = readOutput(schema, decodeStored(format, bytes.slice()));
    return isSame(output, read.output) ? bytes : undefined;
  }
  // So far the schema has seen only the caller's objects, which may have more than is stored.
  const needsCopy = hasInput && (spansFields ? changed.length === 0 : input === output);
  if (needsCopy && !reproduces(schema, output)) return undefined;
  return isPlain ? format.encodeExact(output, []) : format.encodeExact(value, types);
}
