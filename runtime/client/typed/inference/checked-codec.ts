/**
 * The codec with a schema, in a subspace without a version. This folder infers from runs of the
 * schema what is already transformed, and how old values convert. Existing programs rely on that.
 * Add no rules to it: a subspace with a version needs none.
 */
import { keyFromBytes } from "../../../../engine/base/bytes.ts";
import { keyText } from "../../../../engine/client/bytes.ts";
import { unpack } from "../built-ins.ts";
import { type CodecCall, currentCall } from "../codec-call.ts";
import { checkInputTypes, checkOutputTypes, hasInstances, lostFields } from "./declared-types.ts";
import { decodeStored, type Format, hasFinalFields, type Stored } from "../envelope.ts";
import { reproducesChanged } from "../field-schemas.ts";
import { storeWithInstances } from "./instances.ts";
import { copyOf, differences, fieldAt, isSame, type Path, pathText } from "../fields.ts";
import { PlainPut } from "./plain-put/plain-put.ts";
import { encodePlainRecord } from "./plain-record.ts";
import {
  completeConverted,
  type Encoded,
  readRecorded,
  rejectedWarning,
  type RecordedRead,
  type Unrecorded,
  unrecordedWarning,
  withRecord,
} from "./recorded-output.ts";
import { readRemovedFields, undecidedWarning } from "./removed-fields.ts";
import {
  errorOf,
  isSchema,
  reproduces,
  resultOf,
  type StandardSchema,
  validated,
  validatedInPlace,
} from "../schema.ts";
import { traitsOf } from "../schema-traits.ts";
import type { UnversionedCodec } from "../versioned-codec.ts";
import { encodeReproduced } from "./reproduced-output.ts";
import { type Read, readOutput, writeOf, type Write } from "./stored-output.ts";
import { UndecidedFields } from "./undecided-fields.ts";

/** Paths that a warning names. */
const MAX_PATHS = 5;

export function checkedCodec<Input, Output>(
  schema: StandardSchema<Input, Output>,
  format: Format,
  codec: object,
): UnversionedCodec<Output, Input> {
  const checked = new CheckedCodec(schema, format, codec);
  return {
    encode: (value) => checked.encode(value, currentCall()),
    decode: (bytes, stored) => checked.decode(bytes, stored, currentCall()) as Output,
  };
}

class CheckedCodec {
  readonly #schema: StandardSchema;
  readonly #format: Format;
  /** The object that the application holds. A subspace with another codec wraps this one. */
  readonly #codec: object;
  readonly #plainPut: PlainPut;
  readonly #warned = new Set<string>();

  constructor(schema: StandardSchema, format: Format, codec: object) {
    this.#schema = schema;
    this.#format = format;
    this.#codec = codec;
    this.#plainPut = new PlainPut(schema, codec);
  }

  encode(value: unknown, call: CodecCall | undefined): Uint8Array {
    const write = this.#validate(value, call);
    const output = call?.side === undefined ? undefined : call.output;
    const plain = output && encodePlainRecord(this.#schema, output, this.#format, write);
    if (plain?.bytes !== undefined) return plain.bytes;
    const reproduced = encodeReproduced(this.#schema, this.#format, write);
    if (reproduced !== undefined) {
      if (output === undefined) return reproduced;
      const read = this.#read(reproduced.slice());
      return this.#record(write, reproduced, read, output, { ...plain, call });
    }
    const { bytes, read, inputs } = storeWithInstances(this.#schema, this.#format, write);
    if (output !== undefined && inputs.length === 0)
      return this.#record(write, bytes, read(), output, { ...plain, call });
    if (hasInstances(write.output))
      this.#checkTypes(write, this.#read(bytes.slice()).output, output);
    if (inputs.length > 0) this.#warnOnce("inputs", inputsWarning(inputs));
    return bytes;
  }

  decode(bytes: Uint8Array, stored: Stored, call: CodecCall | undefined): unknown {
    if (stored.notes?.output === undefined || call?.output === undefined) {
      const isPlain = !hasFinalFields(stored);
      if (isPlain && !traitsOf(this.#schema).replacesValues)
        return validatedInPlace(this.#schema, unpack(stored.value, stored.notes?.types ?? []));
      const read = readOutput(this.#schema, stored);
      if (!isPlain || !this.#isReproduced(read)) this.#plainPut.remember(read, call);
      return read.output;
    }
    let read: RecordedRead;
    try {
      read = readRecorded(call.output, stored);
    } catch (rejection) {
      return this.#convert(bytes, call, call.output, rejection);
    }
    const isWrapped = call.codec !== this.#codec;
    const reader = { schema: this.#schema, output: call.output, isWrapped };
    const migrated = readRemovedFields(reader, stored.notes, read);
    if (migrated !== undefined) {
      const { value } = migrated;
      read = { ...read, output: value, changed: differences(read.stored, value) };
    }
    for (const path of [...(stored.notes.output.undecided ?? []), ...(migrated?.undecided ?? [])]) {
      call.undecided?.add(call.key, read.output, path);
      this.#warnOnce("removed", undecidedWarning(path));
    }
    if (migrated !== undefined) this.#warnOfInference(call);
    this.#plainPut.rememberRecorded(read, call);
    return read.output;
  }

  /** False if only a run of the whole schema could tell. */
  #isReproduced({ stored, output, changed }: Read): boolean {
    if (changed.length > 0 && traitsOf(this.#schema).spansFields) return false;
    return reproducesChanged(this.#schema, stored, output, changed);
  }

  #validate(value: unknown, call: CodecCall | undefined): Write {
    if (call?.side === undefined) return this.#plainPut.check(value, call);
    if (call.side === "input") return writeOf(this.#schema, value);
    const output = call.isChecked !== true ? ownOutput(this.#schema, value) : value;
    const isReproduced = call.isChecked !== true || reproduces(this.#schema, output);
    return { input: output, output, hasInput: false, changed: [], isReproduced, kept: [] };
  }

  /** Adds the record of an output to `bytes`, or warns that `output` cannot read them. */
  #record(
    write: Write,
    bytes: Uint8Array,
    read: Read,
    output: StandardSchema,
    { call, validation }: Pick<Unrecorded, "call" | "validation">,
  ): Uint8Array {
    const fields = this.#plainPut.fieldsOf(read);
    let result: Encoded = { bytes, read: read.output };
    try {
      result = withRecord(output, this.#format, {
        ...result,
        written: write.output,
        fields,
        call,
        validation,
      });
    } catch (error) {
      result = { ...result, warning: unrecordedWarning(error) };
    }
    if (hasInstances(write.output)) this.#checkTypes(write, result.read, output);
    if (result.warning !== undefined) this.#warnOnce("record", result.warning);
    return result.bytes;
  }

  #checkTypes(write: Write, read: unknown, output: StandardSchema | undefined): void {
    if (output !== undefined) checkOutputTypes(output, write.output, read);
    // If there is an `output` schema, it declares the types of the fields that a transform makes.
    const lost = lostFields(write.output, read).filter((path) => {
      const field = fieldAt(write.output, path);
      return hasInstances(field) && (output === undefined || field === fieldAt(write.input, path));
    });
    checkInputTypes(this.#schema, write, read, lost);
  }

  /**
   * Lets the input schema convert a recorded value that `output` rejects. If `output` also rejects
   * the result, the read returns it with a warning, so that the application can correct the value.
   */
  #convert(
    bytes: Uint8Array,
    call: CodecCall,
    output: StandardSchema,
    rejection: unknown,
  ): unknown {
    const read = this.#read(bytes);
    const { value, isAccepted } = completeConverted(
      output,
      decodeStored(this.#format, bytes),
      read.output,
    );
    // An application's codec that wraps this one may still convert the value itself.
    const isWrapped = call.codec !== this.#codec;
    if (!isAccepted && !isWrapped) this.#warnOnce("rejected", rejectedWarning(rejection));
    this.#warnOfInference(call);
    this.#plainPut.remember({ ...read, output: value }, call);
    return value;
  }

  /** Reads with the input schema, whether or not the value has a record. */
  #read(bytes: Uint8Array): Read {
    return readOutput(this.#schema, decodeStored(this.#format, bytes));
  }

  #warnOfInference(call: CodecCall): void {
    call.isInferred = true;
    // The other two warnings name the same remedy.
    if (["inference", "removed", "rejected"].some((topic) => this.#warned.has(topic))) return;
    this.#warnOnce(
      "inference",
      `the value of key ${keyText(keyFromBytes(call.key))} does not match the schema \`output\`, so ` +
        "reads run the input schema and its transforms to infer a conversion. That is " +
        "deprecated: declare `version` and `migrations` in the subspace",
    );
  }

  #warnOnce(topic: string, message: string): void {
    if (!this.#warned.has(topic)) process.emitWarning(message, "RutileWarning");
    this.#warned.add(topic);
  }
}

/**
 * Without a schema of outputs, only a value that the schema returns unchanged is known to be one.
 */
function ownOutput(schema: StandardSchema, value: unknown): unknown {
  const { issues, value: output } = resultOf(schema, copyOf(value));
  if (issues === undefined && isSame(output, value)) return value;
  const problem =
    issues === undefined
      ? `the schema changes ${pathText(differences(value, output)[0]!)}`
      : errorOf(issues).message;
  const remedy =
    "if the schema transforms values, give the subspace a schema of the results as `output`";
  throw new Error(`${problem}; ${remedy}`, { cause: issues });
}

/** The result of a subspace's `output` schema, with the fields that reads have kept. */
export function checkedOutput(outputSchema: unknown, key: Uint8Array, value: unknown): unknown {
  if (!isSchema(outputSchema)) throw new Error("`output` must be a Standard Schema");
  const output = validated(outputSchema, value);
  if (reproduces(outputSchema, output))
    return UndecidedFields.of(outputSchema).restore(key, value, output);
  throw new Error(
    "the schema `output` must accept its own result unchanged: remove its transforms",
  );
}

function inputsWarning(paths: readonly Path[]): string {
  const named = paths.slice(0, MAX_PATHS).map(pathText).join(", ");
  return (
    `a schema makes an instance of a class, which cannot be stored. The input of ${named}` +
    `${paths.length > MAX_PATHS ? " and others" : ""} is stored instead, and each read transforms it`
  );
}
