/** Calls the codec of a subspace with what the subspace declares, and names the key in errors. */
import { type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import { isAbsent, isObject, misuse } from "../core/arguments.ts";
import { keyMisuse } from "../core/collections/errors.ts";
import type { Completion, EncodedRecord, ReplacedRecord } from "../core/collections/schema.ts";
import type { UnknownFields } from "../core/collections/schema.ts";
import { connectionOf } from "../core/connection.ts";
import { ClientError } from "../core/errors.ts";
import { carryOver, type Write } from "./carry-over.ts";
import { type CodecCall, type Complete, during, type Side } from "./codec-call.ts";
import { type Codec, codecs } from "./codecs.ts";
import { formatCodecOf } from "./format-codec.ts";
import type { Migrations } from "./migrations.ts";
import { mayHaveOrigins, type Recognised, recognisedIn, type Source } from "./origins.ts";
import { SYMBOL_NAME } from "./origins.ts";
import { NEEDS_OUTPUT, OTHER_PLACE, STRIPPED } from "./remedies.ts";
import { isBytesCodec, isSchema, reproduces, type StandardSchema, validated } from "./schema.ts";
import { traitsOf } from "./schema-traits.ts";
import { allUnknown } from "./stored-objects.ts";
import { versionOf } from "./version-header.ts";

const REFUSED = "cannot be given this value";
const NEEDS_FORMAT =
  "a subspace with a version needs a schema, codecs.json, codecs.msgpack or a codec that passes " +
  "each value through one";
const NONE: readonly Recognised[] = [];
const WITHOUT_FORMAT: readonly object[] = [codecs.text, codecs.bytes, codecs.none];

export const codecOf = <Value, Input>(
  given: Codec<Value, Input> | StandardSchema<Input, Value>,
): Codec<Value, Input> =>
  isSchema(given) && !isBytesCodec(given) ? codecs.json(given) : (given as Codec<Value, Input>);

export class SubspaceValues<Value, Input> {
  /** A codec of the program may hide a schema. */
  readonly mayHaveSchema: boolean;
  /** Such a codec may also return other objects than its schema. */
  readonly isWrapped: boolean;
  protected readonly ifStripped: string = STRIPPED;
  readonly #codec: Codec<Value, Input>;
  readonly #output: StandardSchema | undefined;
  readonly #migrations: Migrations | undefined;
  /**
   * Without a schema and a version, a subspace reads values of any version. If it wrote one back,
   * the value would lose its version, and be converted a second time.
   */
  #hasReadVersion = false;

  constructor(
    given: Codec<Value, Input> | StandardSchema<Input, Value>,
    output: StandardSchema | undefined,
    migrations: Migrations | undefined,
  ) {
    const codec = codecOf(given);
    if (typeof codec?.encode !== "function" || typeof codec.decode !== "function")
      misuse("value", "a codec such as codecs.text or codecs.json(), or a schema", codec);
    if (!isAbsent(output) && !isSchema(output)) misuse("output", "a Standard Schema", output);
    const format = formatCodecOf(codec);
    this.#codec = codec;
    this.isWrapped = format === undefined;
    this.mayHaveSchema = format
      ? !isAbsent(output ?? format.schema)
      : !WITHOUT_FORMAT.includes(codec);
    this.#output = output ?? undefined;
    this.#migrations = migrations;
    if (migrations === undefined) return;
    // An application's codec shows these mistakes only when it is called.
    if (isAbsent(output) && format?.schema) throw new ClientError("misuse", NEEDS_OUTPUT);
    if (WITHOUT_FORMAT.includes(codec)) throw new ClientError("misuse", NEEDS_FORMAT);
  }

  /** The value's bytes, and how to add the fields that its schema does not know. */
  encode(key: Uint8Array | Key, value: Input | Value, side: Side | undefined): EncodedRecord {
    const call = this.#callOf(side);
    try {
      const bytes = this.#encode(call, value);
      const recognised = mayHaveOrigins(call.value) ? this.#recognisedIn(call, bytes) : NONE;
      const hasSchema = call.schema !== undefined && isObject(call.value);
      if (!hasSchema && recognised.length === 0) return { bytes, complete: undefined };
      const complete = this.#completionOf(asKey(key), bytes, side, hasSchema, recognised);
      return { bytes, complete };
    } catch (error) {
      throw this.#refusal(key, error);
    }
  }

  /** `from` is the transaction, snapshot or client of the read. */
  decode(key: Uint8Array | Key, bytes: Uint8Array, from?: object): Value {
    return this.#decodeKey(key, this.#callOfRead(key, bytes, from), bytes);
  }

  /** As `decode`, for a value that a write replaces. */
  decodeReplaced(key: Key, bytes: Uint8Array): ReplacedRecord<Value> {
    const call = this.#callOfRead(key, bytes, undefined);
    const value = this.#decodeKey(key, call, bytes);
    return { value, isWhole: !call.isPartial };
  }

  /** Whether a read migrates the value. A program's own codec may hide the stored version. */
  isOld(key: Key, bytes: Uint8Array): boolean {
    const { version = 1, steps } = this.#migrations ?? {};
    if (versionOf(bytes) === version) return false;
    const call = this.#callOf(undefined);
    this.#decodeKey(key, call, bytes);
    return (call.storedVersion ?? version) < version && (steps?.size ?? 0) > 0;
  }

  /** The fields that a read leaves out. */
  unknownFields(key: Key, bytes: Uint8Array): UnknownFields {
    const call = this.#callOf(undefined);
    this.#decodeKey(key, call, bytes);
    return { names: call.isPartial ? allUnknown(call.read!) : [], isMigrated: call.isMigrated };
  }

  protected failure(key: Uint8Array, problem: string, cause: unknown): ClientError {
    return keyMisuse(key, problem, cause);
  }

  #refusal(key: Uint8Array | Key, cause: unknown): ClientError {
    const failure = this.failure(asBytes(key), REFUSED, cause);
    // Zod's records reject a symbol among their keys.
    if (failure.message.includes(`Symbol(${SYMBOL_NAME})`))
      failure.message += `. A read has left out fields of that object. ${OTHER_PLACE}`;
    return failure;
  }

  /**
   * The result lives as long as its write waits, so it must not hold a `CodecCall`. After a large
   * transaction, V8 would otherwise allocate all later ones in its old generation, where each keeps
   * the value of its read alive until a full collection.
   */
  #completionOf(
    key: Key,
    bytes: Uint8Array,
    side: Side | undefined,
    hasSchema: boolean,
    recognised: readonly Recognised[],
  ): Completion {
    return (old, t, isOldWhole) => {
      if (recognised.length === 0 && (old === undefined || isOldWhole === true)) return bytes;
      const write: Write = {
        version: this.#migrations?.version,
        key,
        hasSchema,
        bytes,
        recognised,
        ifStripped: this.ifStripped,
        read: (stored) => this.#tryRead(stored),
        encodeWith: (complete) => this.#encodeAgain(bytes, side, complete),
      };
      try {
        return carryOver(write, old, t);
      } catch (error) {
        throw this.#refusal(key, error);
      }
    };
  }

  #recognisedIn({ value, schema }: CodecCall, bytes: Uint8Array): readonly Recognised[] {
    const mayReorder = schema !== undefined && traitsOf(schema).spansFields;
    return recognisedIn(value, this.#tryRead(bytes).call.value, mayReorder);
  }

  #encodeAgain(bytes: Uint8Array, side: Side | undefined, complete: Complete): Uint8Array {
    const value = this.#decode(this.#callOf(undefined), bytes);
    return this.#encode(this.#callOf(side && "output", complete), value);
  }

  #encode(call: CodecCall, value: unknown): Uint8Array {
    const { side } = call;
    if (this.#hasReadVersion)
      throw new Error("the subspace has read a value with a version: declare that `version`");
    // A codec of JSON or MessagePack applies `output` itself.
    const appliesOutput = this.isWrapped && this.#migrations === undefined && side === "output";
    const given = appliesOutput && this.#output ? checkedOutput(this.#output, value) : value;
    const bytes = during(call, () => this.#codec.encode(given as Input));
    // No format reads an empty value, so no migration can ever convert it a second time.
    if (bypassesFormat(call) && bytes.length > 0) throw new Error(NEEDS_FORMAT);
    return bytes;
  }

  #decodeKey(key: Uint8Array | Key, call: CodecCall, bytes: Uint8Array): Value {
    try {
      return this.#decode(call, bytes);
    } catch (error) {
      throw this.failure(asBytes(key), "has a value that the codec cannot decode", error);
    }
  }

  #decode(call: CodecCall, bytes: Uint8Array): Value {
    const value = during(call, () => this.#codec.decode(bytes));
    if (call.migrations === undefined) this.#hasReadVersion ||= (call.storedVersion ?? 0) > 0;
    else if (bypassesFormat(call) && bytes.length > 0 && call.migrations.steps.size > 0)
      throw new Error(`its migrations cannot run: ${NEEDS_FORMAT}`);
    return value;
  }

  /** A read on behalf of a write. */
  #tryRead(bytes: Uint8Array): ReturnType<Write["read"]> {
    const call = this.#callOf(undefined);
    try {
      this.#decode(call, bytes);
      return { call };
    } catch (error) {
      return { call, problem: error instanceof Error ? error.message : String(error) };
    }
  }

  #callOfRead(key: Uint8Array | Key, bytes: Uint8Array, from: object | undefined): CodecCall {
    const sourceOf = ({ isMigrated }: CodecCall): Source => ({
      isMigrated,
      version: this.#migrations?.version,
      connection: from && connectionOf(from),
      key: asKey(key),
      bytes,
      read: () => this.#tryRead(bytes).call.read!,
    });
    return this.#callOf(undefined, undefined, sourceOf);
  }

  #callOf(
    side: Side | undefined,
    complete?: Complete,
    sourceOf?: CodecCall["sourceOf"],
  ): CodecCall {
    return {
      codec: this.#codec,
      output: this.#output,
      migrations: this.#migrations,
      side,
      complete,
      sourceOf,
      storedVersion: undefined,
      schema: undefined,
      uses: 0,
      value: undefined,
      read: undefined,
      isPartial: false,
      isMigrated: false,
    };
  }
}

const asKey = (key: Uint8Array | Key): Key => (typeof key === "string" ? key : keyFromBytes(key));
const asBytes = (key: Uint8Array | Key): Uint8Array =>
  typeof key === "string" ? keyToBytes(key) : key;

/** Whether the subspace has a version that the codec has neither stored nor read. */
const bypassesFormat = ({ migrations, storedVersion }: CodecCall): boolean =>
  migrations !== undefined && storedVersion === undefined;

function checkedOutput(output: StandardSchema, given: unknown): unknown {
  const value = validated(output, given);
  if (reproduces(output, value)) return value;
  throw new Error("`output` must accept its own result unchanged: remove its transforms");
}
