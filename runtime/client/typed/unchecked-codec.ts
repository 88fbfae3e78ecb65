/** A JSON or MessagePack codec without a schema. Its subspace may still have an `output` schema. */
import { currentCall } from "./codec-call.ts";
import { checkOutputTypes } from "./inference/declared-types.ts";
import { decodeStored, type Format, recordedValue } from "./envelope.ts";
import {
  readRecorded,
  rejectedWarning,
  unrecordedWarning,
  withRecord,
} from "./inference/recorded-output.ts";
import type { StandardSchema } from "./schema.ts";
import type { UnversionedCodec } from "./versioned-codec.ts";

/** `codec` is the object that the application holds. */
export function uncheckedCodec<Value, Input>(
  format: Format,
  codec: object,
): UnversionedCodec<Value, Input> {
  const warned = new Set<string>();
  function warnOnce(topic: string, message: string): void {
    if (!warned.has(topic)) process.emitWarning(message, "RutileWarning");
    warned.add(topic);
  }
  /** An application's codec may pass anything to this one, so `output` does not apply then. */
  function outputSchema(): StandardSchema | undefined {
    const call = currentCall();
    return call?.codec === codec ? call.output : undefined;
  }
  return {
    encode(written) {
      const bytes = format.encode(written);
      const output = outputSchema();
      if (output === undefined || currentCall()?.side === undefined) return bytes;
      const read = format.decode(bytes);
      try {
        const recorded = withRecord(output, format, { bytes, written, read });
        if (recorded.warning !== undefined) warnOnce("record", recorded.warning);
        return recorded.bytes;
      } catch (error) {
        checkOutputTypes(output, written, read);
        warnOnce("record", unrecordedWarning(error));
        return bytes;
      }
    },
    decode(bytes, stored) {
      const output = stored.notes?.output && outputSchema();
      if (output === undefined) return stored.value as Value;
      try {
        return readRecorded(output, stored).output as Value;
      } catch (rejection) {
        const value = recordedValue(decodeStored(format, bytes));
        warnOnce("rejected", rejectedWarning(rejection));
        return value as Value;
      }
    },
  };
}
