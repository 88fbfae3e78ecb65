/** How a collection encodes its values: in its own version, or with `writeAs` in an earlier one. */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { isAbsent, misuse } from "../../../engine/client/arguments.ts";
import { keyMisuse } from "../../../engine/client/collections/errors.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import { isRecord } from "../../../engine/client/options.ts";
import { type Codec, codecs } from "../typed/codecs.ts";
import { migrationsOf, runStep } from "../typed/migrations.ts";
import { isBytesCodec, isSchema, type StandardSchema } from "../typed/schema.ts";
import { SubspaceValues } from "../typed/subspace-values.ts";
import { versionOf } from "../typed/version-header.ts";
import { formatCodecOf, MOVE_TRANSFORMS, UPGRADE } from "../typed/versioned-codec.ts";
import type { CollectionOptions, WriteAs } from "./types.ts";

export interface DeclaredValues extends CollectionOptions {
  readonly value: Codec<any, any> | StandardSchema;
  readonly writeAs?: WriteAs<any> | undefined;
}

/** An earlier version has no schema here. This one keeps its dates and the like, as that would. */
const ANY_VALUE: StandardSchema = {
  "~standard": { version: 1, validate: (value) => ({ value }) },
};

export function checkFields(what: string, declared: unknown, fields: readonly string[]): void {
  if (!isRecord(declared)) misuse(what, `declared as { ${fields.join(", ")} }`, declared);
  const unknown = Object.keys(declared).find((name) => !fields.includes(name));
  if (unknown !== undefined) misuse(`a field of ${what}`, `one of ${fields.join(", ")}`, unknown);
}

const codecOf = ({ value }: DeclaredValues): Codec<unknown> =>
  isSchema(value) && !isBytesCodec(value) ? codecs.json(value) : (value as Codec<unknown>);

/**
 * Checks `writeAs`. The function that it returns refuses a value that `values` cannot read back.
 */
export function olderEncoderOf(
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
  const codec = codecOf(declared);
  const output = formatCodecOf(codec)?.schema && ANY_VALUE;
  const older = new SubspaceValues(codec, { output, version, migrations: {} });
  return (record, value) => {
    const key = keyToBytes(record);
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
    const converted = failing("`writeAs.convert` fails", () => runStep("it", convert, value));
    return failing("the result of `writeAs.convert` cannot be stored and read back", () => {
      const bytes = new Uint8Array(older.encode(key, converted, output && "output"));
      if (versionOf(bytes) !== version) throw new Error("the codec stores no version");
      values.decode(key, bytes);
      return bytes;
    });
  };
}

/** The schema is that of the stored value, so it is also `output`, and nothing is inferred. */
export function valuesOf(
  declared: DeclaredValues,
  version: number,
): SubspaceValues<unknown, unknown> {
  const { migrations } = declared;
  const codec = codecOf(declared);
  const format = formatCodecOf(codec);
  // Only JSON and MessagePack can store a version. Values without one count as version 1 later.
  if (format === undefined && isAbsent(declared.version) && isAbsent(migrations))
    return new SubspaceValues(codec, {});
  const options = { output: format?.schema, version, migrations: migrations ?? {} };
  migrationsOf(options);
  return new CollectionValues(codec, options);
}

/** A collection has other remedies than a subspace: it lacks `output`, and has `writeAs`. */
class CollectionValues extends SubspaceValues<unknown, unknown> {
  override decode(key: Uint8Array | Key, bytes: Uint8Array): unknown {
    try {
      return super.decode(key, bytes);
    } catch (error) {
      if (error instanceof Error && error.message.endsWith(UPGRADE))
        error.message +=
          ". To read a new version but write an old one, declare the new version with `writeAs`";
      throw error;
    }
  }

  override encode(...given: Parameters<SubspaceValues<unknown, unknown>["encode"]>): Uint8Array {
    try {
      return super.encode(...given);
    } catch (error) {
      if (error instanceof Error)
        error.message = error.message.replace(MOVE_TRANSFORMS, "apply transforms before the put");
      throw error;
    }
  }
}
