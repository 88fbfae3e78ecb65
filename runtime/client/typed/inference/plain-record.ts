/**
 * The usual explicit write: plain data that the input schema reproduces, and to which `output` at
 * most adds defaults. Both formats give such data back as it is, so it is encoded once, without the
 * trial reads of `stored-output.ts` and `recorded-output.ts`. The bytes are the same.
 */
import { encodeEnvelope, type Format } from "../envelope.ts";
import { copyOf, differences, fieldAt, isPlainData } from "../fields.ts";
import { reproduces, type Result, resultOf, type StandardSchema } from "../schema.ts";
import type { Write } from "./stored-output.ts";
import { timesIn } from "./times.ts";

/**
 * Any other write gets no bytes. It must use the `validation` by `output` if there is one, or a
 * default such as a counter would be drawn twice.
 */
export function encodePlainRecord(
  schema: StandardSchema,
  output: StandardSchema,
  format: Format,
  write: Write,
): { readonly bytes?: Uint8Array; readonly validation?: Result } {
  const value = write.output;
  if (!write.isReproduced || !isPlainData(value) || needsNotes(schema, write)) return {};
  try {
    const validation = resultOf(output, copyOf(value));
    const { issues, value: checked } = validation;
    if (issues !== undefined) return { validation };
    const changed = differences(value, checked);
    if (changed.length === 0) return { bytes: encodeEnvelope(format, value, { output: {} }) };
    const onlyAdds = changed.every((path) => fieldAt(value, path) === undefined);
    if (!onlyAdds || !isPlainData(checked) || !reproduces(output, checked)) return { validation };
    const defaults = changed.map((path) => [path, fieldAt(checked, path)] as const);
    return { bytes: encodeEnvelope(format, value, { output: { defaults } }) };
  } catch {
    // The trial reads meet the same error, and explain it.
    return {};
  }
}

/** Whether the schema may read the clock, or depend on the identity of the input's objects. */
function needsNotes(schema: StandardSchema, { input, output, hasInput, changed }: Write): boolean {
  const made = hasInput ? (changed ?? differences(input, output)) : [[]];
  if (made.length === 0) return !reproduces(schema, output);
  const fields = made.map((path) => fieldAt(output, path));
  return timesIn(fields, []).length > 0;
}
