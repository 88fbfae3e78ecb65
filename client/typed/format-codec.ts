/**
 * The codecs of JSON and MessagePack. They choose the schemas that a call runs, and store and check
 * the version. `schema-reads.ts` and `schema-writes.ts` do the rest.
 */
import { type CodecCall, currentCall, during } from "./codec-call.ts";
import type { Codec } from "./codecs.ts";
import { decodeStored, type Format, recordedValue } from "./envelope.ts";
import { versionText } from "./migrations.ts";
import { withOrigins } from "./origins.ts";
import { NEEDS_OUTPUT, UPGRADE } from "./remedies.ts";
import { type StandardSchema, validated } from "./schema.ts";
import { readCurrent, readOlder, readUnversioned } from "./schema-reads.ts";
import { encodeUnversioned, encodeVersioned } from "./schema-writes.ts";
import { bodyOf, headerOf, versionOf } from "./version-header.ts";

type FormatCodec = { readonly schema: StandardSchema | undefined };

const formatCodecs = new WeakMap<object, FormatCodec>();

/** Undefined unless `codecs.json` or `codecs.msgpack` has made the codec. */
export const formatCodecOf = (codec: object): FormatCodec | undefined => formatCodecs.get(codec);

export function formatCodec<Value, Input>(
  format: Format,
  schema: StandardSchema | undefined,
): Codec<Value, Input> {
  function outputIn(call: CodecCall | undefined): StandardSchema | undefined {
    if (call?.migrations === undefined) {
      // An application's codec may pass anything to one without a schema.
      return schema !== undefined || call?.codec === codec ? call?.output : undefined;
    }
    if (schema !== undefined && call.output === undefined) throw new Error(NEEDS_OUTPUT);
    return call.output;
  }

  function encode(value: unknown, call: CodecCall | undefined): Uint8Array {
    const output = outputIn(call);
    if (call?.migrations === undefined) {
      const input = schema ?? output;
      if (input === undefined) return format.encode(value);
      return encodeUnversioned(format, input, output, value, call);
    }
    const header = headerOf((call.storedVersion = call.migrations.version));
    if (output === undefined) return format.encode(value, header);
    const result = transformed(schema ?? output, output, call, value);
    return encodeVersioned(format, header, output, result, call.complete);
  }

  function decode(bytes: Uint8Array, call: CodecCall | undefined): unknown {
    const output = outputIn(call);
    const version = versionOf(bytes);
    const body = bodyOf(bytes, version);
    if (call !== undefined) call.storedVersion = version;
    if (call?.migrations === undefined) {
      const input = schema ?? output;
      if (input !== undefined && version > 0) throw laterVersion(version, 0);
      if (input !== undefined) return readUnversioned(format, body, input, output, call);
      const stored = decodeStored(format, body);
      return version === 0 ? stored.value : recordedValue(stored);
    }
    const declared = call.migrations.version;
    if (version > declared) throw laterVersion(version, declared);
    return version === declared
      ? readCurrent(format, body, version, call)
      : readOlder(format, body, version, schema, call);
  }

  function report(call: CodecCall, value: unknown): void {
    call.schema = outputIn(call) ?? schema;
    call.uses += 1;
    call.value = value;
  }

  // A transform or a migration may use a codec for purposes of its own.
  const codec: Codec<Value, Input> = {
    encode(value) {
      const call = currentCall();
      if (call !== undefined) report(call, value);
      return during(undefined, () => encode(value, call));
    },
    decode(bytes) {
      const call = currentCall();
      if (call === undefined) return decode(bytes, call) as Value;
      const value = during(undefined, () => decode(bytes, call));
      report(call, value);
      if (!call.isPartial || call.sourceOf === undefined) return value as Value;
      return withOrigins({ stored: call.read!.stored, value }, call.sourceOf(call)) as Value;
    },
  };
  formatCodecs.set(codec, { schema });
  return codec;
}

function transformed(
  schema: StandardSchema,
  output: StandardSchema,
  { side }: CodecCall,
  value: unknown,
): unknown {
  if (schema === output || side === "output") return value;
  if (side === "input") return validated(schema, value);
  throw new Error(
    "`value` and `output` are different schemas: pass an input to putInput() or insertInput(), " +
      "and a value as reads return it to putOutput() or insertOutput()",
  );
}

const laterVersion = (stored: number, declared: number): Error =>
  new Error(
    `it has version ${stored}, but the subspace declares ${versionText(declared)}: ` + UPGRADE,
  );
