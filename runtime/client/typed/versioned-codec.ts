/**
 * JSON and MessagePack in a subspace with a version. The input schema runs once, in `putInput`. A
 * read applies the migrations and `output`, and refuses a value of a later version.
 */
import { isPackable, pack } from "./built-ins.ts";
import { type CodecCall, currentCall, during, type Side } from "./codec-call.ts";
import type { Codec } from "./codecs.ts";
import { decodeStored, encodeEnvelope, type Format, isNative, recordedValue } from "./envelope.ts";
import { reproducesChanged } from "./field-schemas.ts";
import { changesOf, differences, isPlainData, isSame, pathText } from "./fields.ts";
import { migrate, type Migrations, versionText } from "./migrations.ts";
import { errorOf, resultKeepingInput, resultOf, type StandardSchema, validated } from "./schema.ts";
import { traitsOf } from "./schema-traits.ts";
import { bodyOf, headerOf, versionOf, withHeader } from "./version-header.ts";

const MOVE_TRANSFORMS = "move the transforms of `output` to `value`";

const codecsWithSchema = new WeakSet<object>();

/** Whether the codec is known to have a schema, and so needs `output` for a version. */
export const needsOutput = (codec: object): boolean => codecsWithSchema.has(codec);

/** `unversionedFor` makes the codec for subspaces without a version, and for direct calls. */
export function versionedCodec<Value, Input>(
  format: Format,
  schema: StandardSchema | undefined,
  unversionedFor: (codec: object) => Codec<Value, Input>,
): Codec<Value, Input> {
  function migrationsIn(call: CodecCall | undefined): Migrations | undefined {
    if (call?.migrations === undefined) return undefined;
    call.lacksOutput = schema !== undefined && call.output === undefined;
    return call.lacksOutput ? undefined : call.migrations;
  }
  const codec: Codec<Value, Input> = {
    encode(value) {
      const call = currentCall();
      const migrations = migrationsIn(call);
      if (call === undefined || migrations === undefined) return unversioned.encode(value);
      const { output, side } = call;
      call.storedVersion = migrations.version;
      const header = headerOf(migrations.version);
      // A transform or a migration may use a codec for purposes of its own.
      return during(undefined, () =>
        output === undefined
          ? format.encode(value, header)
          : encodeOutput(
              format,
              header,
              output,
              transformed(schema ?? output, output, side, value),
            ),
      );
    },
    decode(bytes) {
      const call = currentCall();
      const migrations = migrationsIn(call);
      const output = call?.output;
      const version = versionOf(bytes);
      const body = bodyOf(bytes, version);
      if (call !== undefined) call.storedVersion = version;
      if (migrations === undefined) {
        if (version === 0) return unversioned.decode(bytes);
        if ((schema ?? output) !== undefined) throw laterVersion(version, 0);
        return storedValue(format, body) as Value;
      }
      return during(undefined, () => read(format, migrations, output, version, body)) as Value;
    },
  };
  const unversioned = unversionedFor(codec);
  if (schema !== undefined) codecsWithSchema.add(codec);
  return codec;
}

function transformed(
  schema: StandardSchema,
  output: StandardSchema,
  side: Side | undefined,
  value: unknown,
): unknown {
  if (schema === output || side === "output") return value;
  if (side === "input") return validated(schema, value);
  throw new Error(
    "`value` and `output` are different schemas: pass an input to putInput() or insertInput(), " +
      "and a value as reads return it to putOutput() or insertOutput()",
  );
}

/** Stores the result of `output`. Throws unless a read would return exactly that. */
function encodeOutput(
  format: Format,
  header: string,
  output: StandardSchema,
  given: unknown,
): Uint8Array {
  const value = validated(output, given);
  const packed = pack(value, { keepsUndefined: true, nativeTypes: format.nativeTypes });
  // An envelope has text also for the native types.
  const isComplete = packed.types.length === 0 || format.nativeTypes.length === 0;
  if (packed.isExact && !packed.omitsFields && needsNoTrial(output, given, value)) {
    const { value: content, types } = isComplete ? packed : pack(value, { keepsUndefined: true });
    return format.encodeExact(content, types, header);
  }
  if (isPlainData(value) && isSame(given, value)) return format.encode(value, header);
  const body = encodeWithTypes(format, value);
  const trial = resultOf(output, storedValue(format, new Uint8Array(body)));
  const [changed] = differences(value, trial.value);
  if (trial.issues === undefined && changed === undefined) return withHeader(header, body);
  const problem =
    trial.issues === undefined
      ? `change ${pathText(changed!)}`
      : `fail (${errorOf(trial.issues).message})`;
  const remedy = isPackable(value)
    ? MOVE_TRANSFORMS
    : "store plain data, or let `output` create the instance from its stored form";
  throw new Error(`a read would ${problem}: ${remedy}`);
}

/** Whether `output` is known to return `value` again, which it has made of `given`. */
function needsNoTrial(output: StandardSchema, given: unknown, value: unknown): boolean {
  if (traitsOf(output).spansFields) return false;
  const changed = changesOf(given, value);
  return changed !== undefined && reproducesChanged(output, given, value, changed);
}

function encodeWithTypes(format: Format, value: unknown): Uint8Array {
  const { value: packed, types } = pack(value, { keepsUndefined: true });
  if (types.length === 0) return format.encode(packed);
  return isNative(format, types) && isPackable(value)
    ? format.encode(value)
    : encodeEnvelope(format, packed, { types });
}

function read(
  format: Format,
  migrations: Migrations,
  output: StandardSchema | undefined,
  version: number,
  body: Uint8Array,
): unknown {
  if (version > migrations.version) throw laterVersion(version, migrations.version);
  const isOlder = version < migrations.version;
  // MessagePack decodes to views of its bytes, which a migration may change.
  const isShared = isOlder && format.nativeTypes.includes("Uint8Array");
  const stored = storedValue(format, isShared ? new Uint8Array(body) : body);
  const converted = migrate(migrations, version, stored);
  if (output === undefined) return converted;
  const { issues, value } = (isOlder ? resultKeepingInput : resultOf)(output, converted);
  if (issues !== undefined) {
    const remedy = isOlder ? "convert it in `migrations`" : "raise `version`, and add a migration";
    const { message } = errorOf(issues);
    throw new Error(`${message}. It has ${versionText(version)}: ${remedy}`, { cause: issues });
  }
  // For a value of the current version, its write has checked this.
  if (isOlder && !reproducesChanged(output, converted, value, differences(converted, value)))
    throw new Error(`\`output\` changes or rejects its own result: ${MOVE_TRANSFORMS}`);
  return value;
}

const storedValue = (format: Format, body: Uint8Array): unknown =>
  recordedValue(decodeStored(format, body));

const laterVersion = (stored: number, declared: number): Error =>
  new Error(
    `it has version ${stored}, but the subspace declares ${versionText(declared)}: ` +
      "upgrade this program",
  );
