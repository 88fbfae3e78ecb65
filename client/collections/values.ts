/** How a collection encodes its values: in its own version, or with `writeAs` in an earlier one. */
import { type Key, keyToBytes } from "../../engine/base/bytes.ts";
import { isAbsent, misuse } from "../core/arguments.ts";
import { keyMisuse } from "../core/collections/errors.ts";
import type { EncodedRecord, RecordCodec } from "../core/collections/schema.ts";
import { ClientError } from "../core/errors.ts";
import { isRecord } from "../core/options.ts";
import { unstoredTime } from "../typed/clock-fields.ts";
import type { Codec } from "../typed/codecs.ts";
import { copyOf, differences, pathText } from "../typed/fields.ts";
import { formatCodecOf } from "../typed/format-codec.ts";
import { migrationsOf, runStep } from "../typed/migrations.ts";
import { MOVE_TRANSFORMS, STRIPPED, UPGRADE } from "../typed/remedies.ts";
import type { StandardSchema } from "../typed/schema.ts";
import { codecOf, SubspaceValues } from "../typed/subspace-values.ts";
import { versionOf } from "../typed/version-header.ts";
import type { CollectionOptions, WriteAs } from "./types.ts";

export interface DeclaredValues extends CollectionOptions {
  readonly value: Codec<any, any> | StandardSchema;
  readonly writeAs?: WriteAs<any> | undefined;
}

/** An earlier version has no schema here. This one keeps its dates and the like, as that would. */
const ANY_VALUE: StandardSchema = {
  "~standard": { version: 1, validate: (value) => ({ value }) },
};

const DROP_FIELDS = "run `rutile ctl migrate FILE --drop-fields`";
const NO_PLACE =
  "the record has fields that the schema does not know, and `writeAs` stores an earlier version, " +
  "which has no place for them. To keep them, upgrade this program. To remove them, delete the " +
  "record, and put structuredClone(value)";

export function checkFields(what: string, declared: unknown, fields: readonly string[]): void {
  if (!isRecord(declared)) misuse(what, `declared as { ${fields.join(", ")} }`, declared);
  const unknown = Object.keys(declared).find((name) => !fields.includes(name));
  if (unknown !== undefined) misuse(`a field of ${what}`, `one of ${fields.join(", ")}`, unknown);
}

/** The part of the engine's codec that writes values. */
export function encodersOf(
  declared: DeclaredValues,
  version: number,
  values: SubspaceValues<unknown, unknown>,
): Pick<RecordCodec, "encode" | "encodeOlder" | "encodeForPut"> {
  const encodeOlder = isAbsent(declared.writeAs)
    ? undefined
    : olderEncoderOf(declared, version, values);
  const isFormat = formatCodecOf(codecOf<unknown, unknown>(declared.value)) !== undefined;
  // An application's codec may change its bytes before they are written.
  const owned = (bytes: Uint8Array): Uint8Array => (isFormat ? bytes : new Uint8Array(bytes));
  function encodeForPut(record: Key, value: unknown): EncodedRecord {
    const encoded = values.encode(record, value, undefined);
    const { complete } = encoded;
    if (isFormat && encodeOlder === undefined) return encoded;
    const bytes = owned(encoded.bytes);
    return {
      bytes,
      complete:
        complete &&
        ((...replaced) => {
          const whole = complete(...replaced);
          if (whole === encoded.bytes) return bytes;
          if (encodeOlder === undefined) return owned(whole);
          throw keyMisuse(keyToBytes(record), `cannot be given this value: ${NO_PLACE}`);
        }),
    };
  }
  return {
    encode: (record, value) => encodeForPut(record, value).bytes,
    encodeForPut,
    ...(encodeOlder && { encodeOlder }),
  };
}

/**
 * Checks `writeAs`. The function that it returns refuses a value that `values` would not read back
 * as it is.
 */
function olderEncoderOf(
  declared: DeclaredValues,
  current: number,
  values: SubspaceValues<unknown, unknown>,
): (record: Key, value: unknown) => Uint8Array {
  checkFields("writeAs", declared.writeAs, ["version", "convert"]);
  const { version, convert } = declared.writeAs!;
  if (!Number.isInteger(version) || version < 1 || version >= current)
    misuse(
      "writeAs.version",
      `an integer from 1, below the collection's version ${current}`,
      version,
    );
  if (typeof convert !== "function") misuse("writeAs.convert", "a function", convert);
  for (let next = version + 1; next <= current; next++) {
    const step = declared.migrations?.[next];
    if (step === undefined)
      misuse(`migrations[${next}]`, "a function, which reads what `writeAs` writes", step);
  }
  const codec = codecOf<unknown, unknown>(declared.value);
  const output = formatCodecOf(codec)?.schema && ANY_VALUE;
  const older = new SubspaceValues(codec, output, migrationsOf({ version }));
  function writeAndRead(key: Uint8Array, value: unknown): readonly [Uint8Array, unknown] {
    const failing = <T>(problem: string, step: () => T): T => {
      try {
        return step();
      } catch (error) {
        const isOfCodec = error instanceof ClientError && error.cause !== undefined;
        throw keyMisuse(
          key,
          `cannot be given this value: ${problem}`,
          isOfCodec ? error.cause : error,
        );
      }
    };
    // The conversion may change its argument.
    const converted = failing("`writeAs.convert` fails", () =>
      runStep("it", convert, copyOf(value)),
    );
    return failing("the result of `writeAs.convert` cannot be stored and read back", () => {
      const stored = new Uint8Array(older.encode(key, converted, output && "output").bytes);
      if (versionOf(stored) !== version) throw new Error("the codec stores no version");
      return [stored, values.decode(key, stored)] as const;
    });
  }
  return (record, value) => {
    const key = keyToBytes(record);
    const [bytes, read] = writeAndRead(key, value);
    const lost =
      differences(value, read)[0] ?? unstoredTime((one) => writeAndRead(key, one)[1], value);
    if (lost === undefined) return bytes;
    throw keyMisuse(
      key,
      `cannot be given this value: with \`writeAs\`, a read would not return ${pathText(lost)} ` +
        "as it is written. Store such a value only once no process has `writeAs`, or let " +
        "`writeAs.convert` and the migration keep it",
    );
  };
}

/** The schema is that of the stored value, so it is also `output`. */
export function valuesOf(
  declared: DeclaredValues,
  version: number,
): SubspaceValues<unknown, unknown> {
  const { migrations } = declared;
  const codec = codecOf<unknown, unknown>(declared.value);
  const format = formatCodecOf(codec);
  // Only JSON and MessagePack can store a version. Values without one count as version 1 later.
  if (format === undefined && isAbsent(declared.version) && isAbsent(migrations))
    return new SubspaceValues(codec, undefined, undefined);
  const steps = migrationsOf({ version, migrations });
  return new CollectionValues<unknown, unknown>(declared.value, format?.schema, steps);
}

/** A collection has other remedies than a subspace: it lacks `output`, and has `writeAs`. */
class CollectionValues<Value, Input> extends SubspaceValues<Value, Input> {
  protected override readonly ifStripped: string = `${STRIPPED}, or ${DROP_FIELDS}`;

  protected override failure(key: Uint8Array, problem: string, cause: unknown): ClientError {
    const error = super.failure(key, problem, cause);
    const ofTransforms = "remove the transforms from the schema, and apply them before the put";
    error.message = error.message.replace(MOVE_TRANSFORMS, ofTransforms);
    if (error.message.endsWith(UPGRADE))
      error.message +=
        ". To read a new version but write an old one, declare the new version with `writeAs`";
    return error;
  }
}
