/** Calls the codec of a subspace with what the subspace declares, and names the key in errors. */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { isAbsent, misuse } from "../../../engine/client/arguments.ts";
import { keyText } from "../../../engine/client/bytes.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import { type CodecCall, during, type Side } from "./codec-call.ts";
import { type Codec, codecs } from "./codecs.ts";
import { checkedOutput } from "./inference/checked-codec.ts";
import { UndecidedFields } from "./inference/undecided-fields.ts";
import { type Migrations, migrationsOf } from "./migrations.ts";
import { isBytesCodec, isSchema, type StandardSchema } from "./schema.ts";
import type { SubspaceOptions } from "./subspace-types.ts";
import { NEEDS_OUTPUT } from "./versioned-codec.ts";

const NEEDS_FORMAT =
  "a subspace with a version needs a schema, codecs.json, codecs.msgpack or a codec that calls one";

export class SubspaceValues<Value, Input> {
  readonly #codec: Codec<Value, Input>;
  readonly #output: StandardSchema | undefined;
  readonly #migrations: Migrations | undefined;
  /**
   * Without a schema and a version, a subspace reads values of any version. If it wrote one back,
   * the value would lose its version, and be converted a second time.
   */
  #hasReadVersion = false;

  constructor(given: Codec<Value, Input> | StandardSchema<Input, Value>, options: SubspaceOptions) {
    const codec =
      isSchema(given) && !isBytesCodec(given) ? codecs.json(given) : (given as Codec<Value, Input>);
    if (typeof codec?.encode !== "function" || typeof codec.decode !== "function")
      misuse("value", "a codec such as codecs.text or codecs.json(), or a schema", codec);
    const { output } = options;
    this.#codec = codec;
    this.#output = output;
    this.#migrations = migrationsOf(options);
    if (this.#migrations === undefined) return;
    if (Object.values(codecs).includes(codec)) throw new ClientError("misuse", NEEDS_FORMAT);
    if (isAbsent(output) && codec !== given) throw new ClientError("misuse", NEEDS_OUTPUT);
    if (!isAbsent(output) && !isSchema(output)) misuse("output", "a Standard Schema", output);
  }

  encode(key: Uint8Array, value: Input | Value, side: Side | undefined): Uint8Array {
    try {
      if (this.#hasReadVersion)
        throw new Error("the subspace has read a value with a version: declare that `version`");
      const isChecked =
        side === "output" && !isAbsent(this.#output) && this.#migrations === undefined;
      const given = isChecked ? checkedOutput(this.#output, key, value) : value;
      return this.#run(this.#callOf(key, side, isChecked), () =>
        this.#codec.encode(given as Input),
      );
    } catch (error) {
      throw keyMisuse(key, "cannot be given this value", error);
    }
  }

  decode(key: Uint8Array, bytes: Uint8Array): Value {
    try {
      return this.#run(this.#callOf(key), () => this.#codec.decode(bytes));
    } catch (error) {
      throw keyMisuse(key, "has a value that the codec cannot decode", error);
    }
  }

  #run<Result>(call: CodecCall, body: () => Result): Result {
    const result = during(call, body);
    if (this.#migrations === undefined) this.#hasReadVersion ||= (call.storedVersion ?? 0) > 0;
    else if (call.storedVersion === undefined) throw new Error(NEEDS_FORMAT);
    return result;
  }

  #callOf(key: Uint8Array, side?: Side, isChecked: boolean = false): CodecCall {
    const output = isSchema(this.#output) ? this.#output : undefined;
    const undecided = output && UndecidedFields.of(output);
    const codec = this.#codec;
    const migrations = this.#migrations;
    return { key, codec, output, undecided, side, isChecked, migrations, storedVersion: undefined };
  }
}

export function keyMisuse(key: Uint8Array, problem: string, cause?: unknown): ClientError {
  const detail = cause instanceof Error ? `: ${cause.message}` : "";
  const error = new ClientError(
    "misuse",
    `key ${keyText(keyFromBytes(key))} ${problem}${detail}`,
    key,
  );
  if (cause !== undefined) error.cause = cause;
  return error;
}
