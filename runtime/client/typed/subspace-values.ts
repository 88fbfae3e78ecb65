/** Calls the codec of a subspace with what the subspace declares, and names the key in errors. */
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { isAbsent, isObject, misuse } from "../../../engine/client/arguments.ts";
import { keyMisuse } from "../../../engine/client/collections/errors.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import { type CodecCall, during, type PartialRead, type Side } from "./codec-call.ts";
import { type Codec, codecs } from "./codecs.ts";
import { formatCodecOf } from "./format-codec.ts";
import type { Migrations } from "./migrations.ts";
import { hadPartialRead, notePartialRead } from "./partial-reads.ts";
import { NEEDS_OUTPUT } from "./remedies.ts";
import { remember } from "./replacing.ts";
import { isBytesCodec, isSchema, reproduces, type StandardSchema, validated } from "./schema.ts";
import { versionOf } from "./version-header.ts";

/** Where the result of a read comes from, if it lacks stored fields. */
interface Source {
  readonly key: Key;
  readonly bytes: Uint8Array;
  readonly values: SubspaceValues<any, any>;
}

const REFUSED = "cannot be given this value";
const NEEDS_FORMAT =
  "a subspace with a version needs a schema, codecs.json, codecs.msgpack or a codec that passes " +
  "each value through one";
const WITHOUT_FORMAT: readonly object[] = [codecs.text, codecs.bytes, codecs.none];

const sources = new WeakMap<object, Source>();

export const codecOf = <Value, Input>(
  given: Codec<Value, Input> | StandardSchema<Input, Value>,
): Codec<Value, Input> =>
  isSchema(given) && !isBytesCodec(given) ? codecs.json(given) : (given as Codec<Value, Input>);

export class SubspaceValues<Value, Input> {
  readonly #codec: Codec<Value, Input>;
  readonly #isWrapped: boolean;
  readonly #mayHaveSchema: boolean;
  /** The schema of its reads, or the codec that hides it. Several subspaces may have the same. */
  readonly #reader: object;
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
    this.#isWrapped = format === undefined;
    this.#mayHaveSchema = format
      ? !isAbsent(output ?? format.schema)
      : !WITHOUT_FORMAT.includes(codec);
    this.#reader = output ?? format?.schema ?? given;
    this.#output = output ?? undefined;
    this.#migrations = migrations;
    if (migrations === undefined) return;
    // An application's codec shows these mistakes only when it is called.
    if (isAbsent(output) && format?.schema) throw new ClientError("misuse", NEEDS_OUTPUT);
    if (WITHOUT_FORMAT.includes(codec)) throw new ClientError("misuse", NEEDS_FORMAT);
  }

  /** If `value` is what a read of another key has returned, its unknown fields move with it. */
  encode(key: Uint8Array, value: Input | Value, side: Side | undefined): Uint8Array {
    try {
      const source = this.#sourceOf(value);
      const hasMoved = source !== undefined && source.key !== keyFromBytes(key);
      const moved = hasMoved ? source.values.#read(source.bytes).partial : undefined;
      return this.#encode(value, side, moved);
    } catch (error) {
      throw this.failure(key, REFUSED, error);
    }
  }

  /** `from` is the transaction, snapshot or client of the read. */
  decode(key: Uint8Array | Key, bytes: Uint8Array, from?: object): Value {
    const call = this.#callOf(undefined, undefined);
    const value = this.#decodeKey(key, call, bytes);
    if (call.partial === undefined && !this.mayErase(key)) return value;
    const packed = typeof key === "string" ? key : keyFromBytes(key);
    if (from !== undefined) remember(from, packed, bytes);
    if (call.partial === undefined) return value;
    notePartialRead(packed);
    if (isObject(value)) sources.set(value, { key: packed, bytes, values: this });
    return value;
  }

  /** Whether a read migrates the value. A program's own codec may hide the stored version. */
  isOld(key: Key, bytes: Uint8Array): boolean {
    const { version = 1, steps } = this.#migrations ?? {};
    if (versionOf(bytes) === version) return false;
    const call = this.#callOf(undefined, undefined);
    this.#decodeKey(key, call, bytes);
    return (call.storedVersion ?? version) < version && (steps?.size ?? 0) > 0;
  }

  /** Whether the stored value may have fields that the schema does not know. */
  mayErase(key: Uint8Array | Key): boolean {
    return this.#mayHaveSchema && hadPartialRead(key);
  }

  /** Adds the fields of `old` that the schema does not know to `bytes`, which `encode` has made. */
  carryOver(
    key: Uint8Array,
    old: Uint8Array,
    bytes: Uint8Array,
    side: Side | undefined,
  ): Uint8Array {
    try {
      const { partial } = this.#read(old);
      if (partial === undefined) return bytes;
      const next = this.#read(bytes);
      // A value that has moved here has brought its own fields.
      if (next.partial !== undefined) return bytes;
      return this.#encode(next.value, side && "output", partial);
    } catch (error) {
      throw this.failure(key, REFUSED, error);
    }
  }

  /** What the read of `bytes` leaves out, if anything. It fails as a write of `key`. */
  partialReadOf(key: Uint8Array, bytes: Uint8Array): PartialRead | undefined {
    try {
      return this.#read(bytes).partial;
    } catch (error) {
      throw this.failure(key, REFUSED, error);
    }
  }

  protected failure(key: Uint8Array, problem: string, cause: unknown): ClientError {
    return keyMisuse(key, problem, cause);
  }

  #sourceOf(value: unknown): Source | undefined {
    const source = isObject(value) ? sources.get(value) : undefined;
    if (source === undefined || source.values.#reader !== this.#reader) return undefined;
    const isOwn = source.values.#migrations?.version === this.#migrations?.version;
    return isOwn ? source : undefined;
  }

  #encode(value: unknown, side: Side | undefined, replaced: PartialRead | undefined): Uint8Array {
    if (this.#hasReadVersion)
      throw new Error("the subspace has read a value with a version: declare that `version`");
    // A codec of JSON or MessagePack applies `output` itself.
    const appliesOutput = this.#isWrapped && this.#migrations === undefined && side === "output";
    const given = appliesOutput && this.#output ? checkedOutput(this.#output, value) : value;
    const call = this.#callOf(side, replaced);
    const bytes = during(call, () => this.#codec.encode(given as Input));
    // No format reads an empty value, so no migration can ever convert it a second time.
    if (bypassesFormat(call) && bytes.length > 0) throw new Error(NEEDS_FORMAT);
    return bytes;
  }

  #decodeKey(key: Uint8Array | Key, call: CodecCall, bytes: Uint8Array): Value {
    try {
      return this.#decode(call, bytes);
    } catch (error) {
      const bytesOfKey = typeof key === "string" ? keyToBytes(key) : key;
      throw this.failure(bytesOfKey, "has a value that the codec cannot decode", error);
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
  #read(bytes: Uint8Array): { readonly value: Value; readonly partial: PartialRead | undefined } {
    const call = this.#callOf(undefined, undefined);
    try {
      return { value: this.#decode(call, bytes), partial: call.partial };
    } catch (error) {
      const problem = error instanceof Error ? error.message : String(error);
      const text = "it may erase fields of the stored value, which this program cannot read";
      throw new Error(`${text} (${problem}). To replace it anyway, delete it first`, {
        cause: error,
      });
    }
  }

  #callOf(side: Side | undefined, replaced: PartialRead | undefined): CodecCall {
    return {
      codec: this.#codec,
      output: this.#output,
      migrations: this.#migrations,
      side,
      replaced,
      storedVersion: undefined,
      partial: undefined,
    };
  }
}

/** Whether the subspace has a version that the codec has neither stored nor read. */
const bypassesFormat = ({ migrations, storedVersion }: CodecCall): boolean =>
  migrations !== undefined && storedVersion === undefined;

function checkedOutput(output: StandardSchema, given: unknown): unknown {
  const value = validated(output, given);
  if (reproduces(output, value)) return value;
  throw new Error("`output` must accept its own result unchanged: remove its transforms");
}
