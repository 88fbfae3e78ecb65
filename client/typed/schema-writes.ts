/**
 * Stores the result of a schema. A write fails unless a read would return exactly that result. If
 * the traits of the schema do not show this, the write tries the read.
 */
import { isPackable, pack, type Packed } from "./built-ins.ts";
import { fieldFromClock } from "./clock-fields.ts";
import type { CodecCall, Complete } from "./codec-call.ts";
import { decodeStored, encodeEnvelope, type Format, isNative, recordedValue } from "./envelope.ts";
import { fieldSchemas, reproducesChanged } from "./field-schemas.ts";
import {
  changesOf,
  copyOf,
  differences,
  fieldAt,
  isPlainData,
  type Path,
  pathText,
} from "./fields.ts";
import { DECLARE_VERSION, MOVE_TRANSFORMS } from "./remedies.ts";
import { errorOf, gives, reproduces, resultOf, type StandardSchema, validated } from "./schema.ts";
import { traitsOf } from "./schema-traits.ts";
import { withHeader } from "./version-header.ts";

/** What a schema has made of a given value. */
interface Write {
  readonly schema: StandardSchema;
  readonly given: unknown;
  readonly value: unknown;
  /** The result of `changesOf`. */
  readonly changed: readonly Path[] | undefined;
  /** For an error that a transform causes. */
  readonly remedy: string;
}

export function encodeVersioned(
  format: Format,
  header: string,
  output: StandardSchema,
  given: unknown,
  complete: Complete | undefined,
): Uint8Array {
  const write = writeOf(output, given, MOVE_TRANSFORMS);
  const { value, changed } = write;
  if (complete === undefined) {
    const packed = pack(value, { keepsUndefined: true, nativeTypes: format.nativeTypes });
    if (isKnownToReadBack(write, packed)) {
      const { value: content, types } = isComplete(format, packed)
        ? packed
        : pack(value, { keepsUndefined: true });
      return format.encodeExact(content, types, header);
    }
    if (changed?.length === 0 && isPlainData(value)) return format.encode(value, header);
  }
  const content = complete?.(output, value) ?? value;
  return withHeader(header, firstToReadBack(format, write, [withTypes(format, content, true)]));
}

/**
 * Without a version, nothing says whether a caller or a stored value has passed the transforms. So
 * `schema` must reproduce the value, which makes that question irrelevant.
 */
export function encodeUnversioned(
  format: Format,
  schema: StandardSchema,
  output: StandardSchema | undefined,
  given: unknown,
  call: CodecCall | undefined,
): Uint8Array {
  const { side, complete } = call ?? {};
  if (side !== undefined && output !== undefined) {
    const input = side === "input" && schema !== output ? checkedInput(schema, given) : given;
    const write = writeOf(output, input, DECLARE_VERSION);
    if (side === "output" && schema !== output) refuseTransform(schema, write.value);
    return encodeMarked(format, write, complete);
  }
  const write = writeOf(schema, given, DECLARE_VERSION);
  const { value, changed } = write;
  if (side === "output" && (changed ?? differences(given, value)).length > 0)
    refuseTransform(schema, given);
  const content = complete?.(schema, value) ?? value;
  const packed = pack(content, { nativeTypes: format.nativeTypes });
  if (complete === undefined && isComplete(format, packed) && isKnownToReadBack(write, packed))
    return format.encodeExact(packed.value, restoresTypes(write, packed) ? [] : packed.types);
  // The trial would not show that an unknown field loses its type.
  const bytes = firstToReadBack(
    format,
    write,
    plainestFirst(format, schema, content, packed, complete === undefined),
  );
  // The trial has run the schema on the stored form, and a caller passes the value itself.
  if (changed?.length !== 0 && !isPlainData(value)) refuseTransform(schema, value);
  return bytes;
}

function writeOf(schema: StandardSchema, given: unknown, remedy: string): Write {
  const value = validated(schema, given);
  const changed = changesOf(given, value);
  const time = fieldFromClock(schema, given, value, changed ?? differences(given, value));
  if (time !== undefined)
    throw new Error(`a read would compute the time ${pathText(time)} again: ${remedy}`);
  return { schema, given, value, changed, remedy };
}

function checkedInput(schema: StandardSchema, given: unknown): unknown {
  const { value, changed } = writeOf(schema, given, DECLARE_VERSION);
  if (changed === undefined || !reproducesChanged(schema, given, value, changed))
    refuseTransform(schema, value, true);
  return value;
}

/** Throws unless the schema keeps the fields of `value` that it knows. */
function refuseTransform(schema: StandardSchema, value: unknown, isExact: boolean = false): void {
  if (reproduces(schema, value)) return;
  let problem = "rejects its own result";
  try {
    const { issues, value: again } = resultOf(schema, copyOf(value));
    const changed = differences(value, again).find(
      (path) =>
        isExact || (fieldAt(value, path) !== undefined && fieldAt(again, path) !== undefined),
    );
    if (issues === undefined && changed === undefined) return;
    if (issues === undefined) problem = `would transform ${pathText(changed!)} again`;
  } catch {
    // A transform may throw at its own result.
  }
  throw new Error(`the schema ${problem}: ${DECLARE_VERSION}`);
}

/** The note `output` lets a read check the value with that schema alone. */
function encodeMarked(format: Format, write: Write, complete: Complete | undefined): Uint8Array {
  const content = complete?.(write.schema, write.value) ?? write.value;
  const { nativeTypes } = format;
  const encode = ({ value, types }: Packed): Uint8Array =>
    encodeEnvelope(format, value, { types, output: {} });
  const packed = pack(content, { nativeTypes });
  if (complete === undefined && isKnownToReadBack(write, packed)) return encode(packed);
  const whole = packed.omitsFields ? [pack(content, { nativeTypes, keepsUndefined: true })] : [];
  return firstToReadBack(format, write, [packed, ...whole].map(encode));
}

/** False if the value must be packed again: an envelope has text also for the native types. */
const isComplete = (format: Format, { types }: Packed): boolean =>
  types.length === 0 || format.nativeTypes.length === 0;

/** Whether the stored form equals the value, and the schema is known to return that again. */
function isKnownToReadBack({ schema, given, value, changed }: Write, packed: Packed): boolean {
  if (!packed.isExact || packed.omitsFields || changed === undefined) return false;
  return !traitsOf(schema).spansFields && reproducesChanged(schema, given, value, changed);
}

/** Whether the schema makes each of the types again of its text, as a coercion does. */
function restoresTypes({ schema, value }: Write, packed: Packed): boolean {
  if (!traitsOf(schema).createsTypes) return false;
  const paths = packed.types.map(([path]) => path);
  return fieldSchemas(schema, value, paths).every((field) =>
    gives(field.schema, copyOf(fieldAt(packed.value, field.path)), field.value),
  );
}

/** Programs in other languages can read a value without an envelope. */
function* plainestFirst(
  format: Format,
  schema: StandardSchema,
  content: unknown,
  packed: Packed,
  mayOmitTypes: boolean,
): Generator<Uint8Array> {
  const { value, types, omitsFields } = packed;
  const onlyNumbers = types.every(([, type]) => type === "BigInt" || type === "Number");
  if (types.length > 0 && format.nativeTypes.length > 0 && (onlyNumbers || mayOmitTypes))
    yield* unlessRefused(format, content);
  if (types.length > 0 && mayOmitTypes && traitsOf(schema).createsTypes) yield format.encode(value);
  yield packed.isExact && isComplete(format, packed)
    ? format.encodeExact(value, types)
    : withTypes(format, content, false);
  if (omitsFields) yield withTypes(format, content, true);
}

/** MessagePack also holds most values of `bigint`, and `NaN`. */
function unlessRefused(format: Format, content: unknown): readonly Uint8Array[] {
  try {
    return isPackable(content) ? [format.encode(content)] : [];
  } catch {
    return [];
  }
}

function withTypes(format: Format, value: unknown, keepsUndefined: boolean): Uint8Array {
  const { value: packed, types } = pack(value, { keepsUndefined });
  if (types.length === 0) return format.encode(packed);
  return isNative(format, types) && isPackable(value)
    ? format.encode(value)
    : encodeEnvelope(format, packed, { types });
}

/** The first of the stored forms of which a read makes the value again. */
function firstToReadBack(
  format: Format,
  { schema, value, remedy }: Write,
  forms: Iterable<Uint8Array>,
): Uint8Array {
  let problem = "";
  for (const bytes of forms) {
    // MessagePack decodes to views of its bytes, which a transform may change.
    const stored = recordedValue(decodeStored(format, new Uint8Array(bytes)));
    try {
      const { issues, value: read } = resultOf(schema, stored);
      const [changed] = differences(value, read);
      if (issues === undefined && changed === undefined) return bytes;
      problem = issues ? `fail (${errorOf(issues).message})` : `change ${pathText(changed!)}`;
    } catch {
      problem = "fail, because the schema throws at its own result";
    }
  }
  const ofInstance = "store plain data, or let the schema create the instance from its stored form";
  throw new Error(`a read would ${problem}: ${isPackable(value) ? remedy : ofInstance}`);
}
