/** A JSON or MessagePack codec without a schema. Its subspace may still have an `output` schema. */
import { currentCall } from "./codec-call.ts";
import type { Codec } from "./codecs.ts";
import { checkOutputTypes } from "./declared-types.ts";
import { decodeStored, type Format } from "./envelope.ts";
import { readRecorded, unrecordedWarning, withRecord } from "./recorded-output.ts";
import type { StandardSchema } from "./schema.ts";

export function uncheckedCodec<Value, Input>(format: Format): Codec<Value, Input> {
  let hasWarned = false;
  /** An application's codec may pass anything to this one, so `output` does not apply then. */
  function outputSchema(): StandardSchema | undefined {
    const call = currentCall();
    return call?.codec === codec ? call.output : undefined;
  }
  const codec: Codec<Value, Input> = {
    encode(written) {
      const bytes = format.encode(written);
      const output = outputSchema();
      if (output === undefined || currentCall()?.side === undefined) return bytes;
      const read = format.decode(bytes);
      try {
        return withRecord(output, format, { bytes, written, read }).bytes;
      } catch (error) {
        checkOutputTypes(output, written, read);
        if (!hasWarned) process.emitWarning(unrecordedWarning(error), "RutileWarning");
        hasWarned = true;
        return bytes;
      }
    },
    decode(bytes) {
      const stored = decodeStored(format, bytes);
      const output = stored.notes?.output && outputSchema();
      return (output === undefined ? stored.value : readRecorded(output, stored).output) as Value;
    },
  };
  return codec;
}
