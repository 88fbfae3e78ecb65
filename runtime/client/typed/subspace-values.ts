/**
 * Calls the codec of a subspace with what the subspace declares, and names the key in errors.
 * Releases up to 0.9.0 ignored the field `version`, so it may be a program's own, and an invalid
 * declaration only gets a warning. One with migrations is refused: its writes would have the new
 * shape and no version, and be converted again once the declaration is corrected.
 */
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { isAbsent, misuse } from "../../../engine/client/arguments.ts";
import { keyText } from "../../../engine/client/bytes.ts";
import { keyMisuse } from "../../../engine/client/collections/errors.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import { type CodecCall, during, type Side } from "./codec-call.ts";
import { type Codec, codecs } from "./codecs.ts";
import { checkedOutput } from "./inference/checked-codec.ts";
import { UndecidedFields } from "./inference/undecided-fields.ts";
import { hasMigrations, type Migrations, migrationsOf } from "./migrations.ts";
import { isBytesCodec, isSchema, type StandardSchema } from "./schema.ts";
import { warnOfIgnoredFields } from "./subspace-mistakes.ts";
import type { SubspaceOptions } from "./subspace-types.ts";
import { needsOutput } from "./versioned-codec.ts";

const NEEDS_FORMAT =
  "a subspace with a version needs a schema, codecs.json, codecs.msgpack or a codec that calls one";
const NEEDS_OUTPUT =
  "a subspace with a version and a schema needs `output`, the schema of its stored values. If " +
  "`value` transforms nothing, pass the same schema as both";
const IGNORED = "ignores `version` and `migrations`";
const NOT_MIGRATED =
  "applies no migration to values that its codec reads without codecs.json or codecs.msgpack";
const WITHOUT_FORMAT: readonly object[] = [codecs.text, codecs.bytes, codecs.none];

export class SubspaceValues<Value, Input> {
  readonly #codec: Codec<Value, Input>;
  readonly #output: StandardSchema | undefined;
  /** `#output`, if it is a schema. */
  readonly #outputSchema: StandardSchema | undefined;
  readonly #undecided: UndecidedFields | undefined;
  readonly #migrations: Migrations | undefined;
  /**
   * Without a schema and a version, a subspace reads values of any version. If it wrote one back,
   * the value would lose its version, and be converted a second time.
   */
  #hasReadVersion = false;
  #hasWarned = false;
  /** The problem of a declaration that is ignored. */
  readonly #problem: string | undefined;
  readonly #hasMigrations: boolean;

  constructor(given: Codec<Value, Input> | StandardSchema<Input, Value>, options: SubspaceOptions) {
    const codec =
      isSchema(given) && !isBytesCodec(given) ? codecs.json(given) : (given as Codec<Value, Input>);
    if (typeof codec?.encode !== "function" || typeof codec.decode !== "function")
      misuse("value", "a codec such as codecs.text or codecs.json(), or a schema", codec);
    warnOfIgnoredFields(options);
    const { output } = options;
    this.#codec = codec;
    this.#output = output;
    this.#outputSchema = isSchema(output) ? output : undefined;
    this.#undecided = this.#outputSchema && UndecidedFields.of(this.#outputSchema);
    this.#hasMigrations = hasMigrations(options);
    try {
      const migrations = migrationsOf(options);
      if (migrations === undefined) return;
      if (!isAbsent(output) && !isSchema(output)) misuse("output", "a Standard Schema", output);
      this.#migrations = migrations;
    } catch (error) {
      if (this.#hasMigrations || !(error instanceof ClientError)) throw error;
      this.#problem = error.message;
    }
    if (!this.#hasMigrations) return;
    // An application's codec shows these mistakes only when it is called.
    if (isAbsent(output) && needsOutput(codec)) throw new ClientError("misuse", NEEDS_OUTPUT);
    if (WITHOUT_FORMAT.includes(codec)) throw new ClientError("misuse", NEEDS_FORMAT);
  }

  encode(key: Uint8Array, value: Input | Value, side: Side | undefined): Uint8Array {
    try {
      if (this.#hasReadVersion)
        throw new Error("the subspace has read a value with a version: declare that `version`");
      const needsCheck = side === "output" && !isAbsent(this.#output);
      if (this.#migrations !== undefined) {
        const call = this.#callOf(key, side);
        const bytes = this.#encode(call, value);
        // A codec that stores the version has also applied `output`.
        if (call.storedVersion !== undefined || !needsCheck) return bytes;
      }
      const given = needsCheck ? checkedOutput(this.#output, key, value) : value;
      return this.#encode(this.#callOf(key, side, needsCheck), given);
    } catch (error) {
      throw keyMisuse(key, "cannot be given this value", error);
    }
  }

  decode(key: Uint8Array | Key, bytes: Uint8Array): Value {
    const call = this.#callOf(key);
    try {
      const value = this.#run(call, () => this.#codec.decode(bytes));
      // An application's codec may have rows of another format, and a read stores nothing.
      if (bypassesFormat(call))
        this.#warnOnce(call, this.#hasMigrations ? NOT_MIGRATED : `${IGNORED}: ${NEEDS_FORMAT}`);
      return value;
    } catch (error) {
      throw keyMisuse(call.key, "has a value that the codec cannot decode", error);
    }
  }

  #encode(call: CodecCall, value: unknown): Uint8Array {
    const bytes = this.#run(call, () => this.#codec.encode(value as Input));
    if (!bypassesFormat(call)) return bytes;
    // No format reads an empty value, so no migration can ever convert it a second time.
    if (!this.#hasMigrations || bytes.length > 0) this.#onInvalid(call, NEEDS_FORMAT);
    return bytes;
  }

  #run<Result>(call: CodecCall, body: () => Result): Result {
    if (this.#problem !== undefined) this.#warnOnce(call, `${IGNORED}: ${this.#problem}`);
    let result: Result;
    try {
      result = during(call, body);
    } finally {
      if (call.lacksOutput === true) this.#onInvalid(call, NEEDS_OUTPUT);
    }
    const { migrations, storedVersion } = call;
    if (migrations === undefined) this.#hasReadVersion ||= (storedVersion ?? 0) > 0;
    else if (storedVersion === 0 && migrations.version > 1 && migrations.steps === undefined)
      this.#warnOnce(
        call,
        `takes values without a version for version ${migrations.version}: declare \`migrations\``,
      );
    return result;
  }

  #onInvalid(call: CodecCall, problem: string): void {
    if (this.#hasMigrations) throw new Error(problem);
    this.#warnOnce(call, `${IGNORED}: ${problem}`);
  }

  #warnOnce(call: CodecCall, message: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    process.emitWarning(
      `the subspace of key ${keyText(keyFromBytes(call.key))} ${message}`,
      "RutileWarning",
    );
  }

  #callOf(key: Uint8Array | Key, side?: Side, isChecked: boolean = false): CodecCall {
    const output = this.#outputSchema;
    return new Call(key, this.#codec, output, this.#undecided, this.#migrations, side, isChecked);
  }
}

/** Whether the subspace has a version that the codec has neither stored nor read. */
const bypassesFormat = ({ migrations, storedVersion }: CodecCall): boolean =>
  migrations !== undefined && storedVersion === undefined;

/** Few reads need the bytes of their key, so these are made on demand. */
class Call implements CodecCall {
  readonly #key: Uint8Array | Key;
  readonly codec: object;
  readonly output: StandardSchema | undefined;
  readonly undecided: UndecidedFields | undefined;
  readonly migrations: Migrations | undefined;
  readonly side: Side | undefined;
  readonly isChecked: boolean;
  storedVersion: number | undefined = undefined;
  lacksOutput = false;
  isInferred = false;

  constructor(
    key: Uint8Array | Key,
    codec: object,
    output: StandardSchema | undefined,
    undecided: UndecidedFields | undefined,
    migrations: Migrations | undefined,
    side: Side | undefined,
    isChecked: boolean,
  ) {
    this.#key = key;
    this.codec = codec;
    this.output = output;
    this.undecided = undecided;
    this.migrations = migrations;
    this.side = side;
    this.isChecked = isChecked;
  }

  get key(): Uint8Array {
    return typeof this.#key === "string" ? keyToBytes(this.#key) : this.#key;
  }
}
