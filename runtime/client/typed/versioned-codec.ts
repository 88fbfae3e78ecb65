/**
 * JSON and MessagePack in a subspace with a version. The input schema runs once, in `putInput`. A
 * read applies the migrations and `output`, and refuses a value of a later version.
 */
import { isPackable, pack } from "./built-ins.ts";
import { type CodecCall, currentCall, during, type Side } from "./codec-call.ts";
import type { Codec } from "./codecs.ts";
import { noteRead, warnIfErased } from "./dropped-fields.ts";
import {
  decodeStored,
  encodeEnvelope,
  type Format,
  isNative,
  recordedValue,
  type Stored,
} from "./envelope.ts";
import { reproducesChanged } from "./field-schemas.ts";
import { changesOf, differences, isPlainData, isSame, pathText } from "./fields.ts";
import { migrate, type Migrations, versionText } from "./migrations.ts";
import {
  errorOf,
  type Issue,
  resultKeepingInput,
  resultOf,
  type StandardSchema,
  validated,
} from "./schema.ts";
import { traitsOf } from "./schema-traits.ts";
import { bodyOf, headerOf, versionOf, withHeader } from "./version-header.ts";

export const MOVE_TRANSFORMS = "move the transforms of `output` to `value`";
export const UPGRADE = "upgrade this program";

type FormatCodec = { readonly schema: StandardSchema | undefined };

const formatCodecs = new WeakMap<object, FormatCodec>();

/** Undefined unless `codecs.json` or `codecs.msgpack` has made the codec. */
export const formatCodecOf = (codec: object): FormatCodec | undefined => formatCodecs.get(codec);

/** Whether the codec is known to have a schema, and so needs `output` for a version. */
export const needsOutput = (codec: object): boolean => formatCodecOf(codec)?.schema !== undefined;

/** A codec whose caller has decoded the format already. `decode` may change `stored`. */
export interface UnversionedCodec<Value, Input> {
  readonly encode: (value: Input) => Uint8Array;
  readonly decode: (bytes: Uint8Array, stored: Stored) => Value;
}

/** `unversionedFor` makes the codec for subspaces without a version, and for direct calls. */
export function versionedCodec<Value, Input>(
  format: Format,
  schema: StandardSchema | undefined,
  unversionedFor: (codec: object) => UnversionedCodec<Value, Input>,
): Codec<Value, Input> {
  function migrationsIn(call: CodecCall | undefined): Migrations | undefined {
    if (call?.migrations === undefined) return undefined;
    call.lacksOutput = schema !== undefined && call.output === undefined;
    return call.lacksOutput ? undefined : call.migrations;
  }
  function encode(value: Input, call: CodecCall | undefined): Uint8Array {
    const migrations = migrationsIn(call);
    if (call === undefined || migrations === undefined) return unversioned.encode(value);
    const { output, side } = call;
    call.storedVersion = migrations.version;
    const header = headerOf(migrations.version);
    // A transform or a migration may use a codec for purposes of its own.
    return during(undefined, () =>
      output === undefined
        ? format.encode(value, header)
        : encodeOutput(format, header, output, transformed(schema ?? output, output, side, value)),
    );
  }
  const codec: Codec<Value, Input> = {
    encode(value) {
      const call = currentCall();
      const bytes = encode(value, call);
      const reader = call?.output ?? schema;
      if (call !== undefined && reader !== undefined)
        warnIfErased(reader, call, value, () =>
          storedValue(format, bodyOf(bytes, versionOf(bytes))),
        );
      return bytes;
    },
    decode(bytes) {
      const call = currentCall();
      const migrations = migrationsIn(call);
      const output = call?.output;
      const reader = output ?? schema;
      const version = versionOf(bytes);
      const body = bodyOf(bytes, version);
      if (call !== undefined) call.storedVersion = version;
      const declared = migrations?.version ?? 0;
      if (version > declared) {
        if ((migrations ?? reader) !== undefined) throw laterVersion(version, declared);
        return storedValue(format, body) as Value;
      }
      // A program that has raised the version drops fields on purpose.
      if (migrations !== undefined && version < declared)
        return during(undefined, () =>
          readOlder(format, migrations, output, version, body),
        ) as Value;
      const stored = decodeStored(format, body);
      const value =
        migrations === undefined
          ? unversioned.decode(bytes, stored)
          : (during(undefined, () => readCurrent(output, version, stored)) as Value);
      if (call !== undefined && reader !== undefined && call.isInferred !== true) {
        // The notes may hold further fields, and a schema may delete fields in place.
        const isIncomplete =
          stored.notes?.output?.defaults !== undefined ||
          (value === stored.value && traitsOf(reader).changesInput);
        noteRead(reader, call, isIncomplete ? storedValue(format, body) : stored.value, value);
      }
      return value;
    },
  };
  const unversioned = unversionedFor(codec);
  formatCodecs.set(codec, { schema });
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

/** The write of the value has checked that `output` reproduces it. */
function readCurrent(output: StandardSchema | undefined, version: number, stored: Stored): unknown {
  if (output === undefined) return recordedValue(stored);
  const { issues, value } = resultOf(output, recordedValue(stored));
  if (issues !== undefined) throw rejected(issues, version, "raise `version`, and add a migration");
  return value;
}

function readOlder(
  format: Format,
  migrations: Migrations,
  output: StandardSchema | undefined,
  version: number,
  body: Uint8Array,
): unknown {
  // MessagePack decodes to views of its bytes, which a migration may change.
  const isShared = format.nativeTypes.includes("Uint8Array");
  const stored = storedValue(format, isShared ? new Uint8Array(body) : body);
  const converted = migrate(migrations, version, stored);
  if (output === undefined) return converted;
  const { issues, value } = resultKeepingInput(output, converted);
  if (issues !== undefined) throw rejected(issues, version, "convert it in `migrations`");
  if (!reproducesChanged(output, converted, value, differences(converted, value)))
    throw new Error(`\`output\` changes or rejects its own result: ${MOVE_TRANSFORMS}`);
  return value;
}

const rejected = (issues: readonly Issue[], version: number, remedy: string): Error =>
  new Error(`${errorOf(issues).message}. It has ${versionText(version)}: ${remedy}`, {
    cause: issues,
  });

const storedValue = (format: Format, body: Uint8Array): unknown =>
  recordedValue(decodeStored(format, body));

const laterVersion = (stored: number, declared: number): Error =>
  new Error(
    `it has version ${stored}, but the subspace declares ${versionText(declared)}: ` + UPGRADE,
  );
