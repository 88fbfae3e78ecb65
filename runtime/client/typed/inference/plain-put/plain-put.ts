/**
 * A plain `put` does not say whether its value is an input or an output. That matters only if the
 * schema does not reproduce its output, and such a put is deprecated. This folder keeps what
 * programs of release 0.6.0 rely on: a transformed field that a read has returned is not
 * transformed again. It is recognized in the object that was returned, and in a copy that is
 * written to the same key at the same path. Through a wrapped codec, a copy may have any key.
 *
 * That is a guess. Add no rules to it: `putInput` and `putOutput` need none.
 */
import { keyFromBytes } from "../../../../../engine/base/bytes.ts";
import { keyText } from "../../../../../engine/client/bytes.ts";
import { isPackable } from "../../built-ins.ts";
import type { CodecCall } from "../../codec-call.ts";
import type { FinalFields } from "../../envelope.ts";
import { fieldAt, isSame, type Path, PathSet, pathText } from "../../fields.ts";
import type { RecordedRead } from "../recorded-output.ts";
import { revalidate, withFinal } from "../revalidation.ts";
import { errorOf, reproduces, type StandardSchema } from "../../schema.ts";
import { type Read, type Write, writeOf } from "../stored-output.ts";
import { withDefaultsTransformed } from "./defaults.ts";
import { rulesHold } from "./enclosing-rules.ts";
import { addsNoStep, isOutputOf, transformsIn } from "./moved-fields.ts";
import { possibleInputs } from "./possible-inputs.ts";
import { ReadMemory, type Recognized } from "./read-memory.ts";

const REMEDY = "pass the input to putInput(), or a value that was read to putOutput()";

export class PlainPut {
  readonly #schema: StandardSchema;
  readonly #memory: ReadMemory;
  #hasWarned = false;

  constructor(schema: StandardSchema, codec: object) {
    this.#schema = schema;
    this.#memory = new ReadMemory(schema, codec);
  }

  /** Validates a value that may be an input, an output, or a mixture of both. */
  check(input: unknown, call: CodecCall | undefined): Write {
    const known = this.#memory.recognize(input, call);
    const write: Write =
      known === undefined
        ? writeOf(this.#schema, input)
        : {
            input,
            output: outputOf(this.#schema, input, known),
            hasInput: true,
            changed: undefined,
            isReproduced: false,
            kept: known.paths,
          };
    if (write.isReproduced) return write;
    this.#memory.addInputs(input, write.output);
    if (call !== undefined && !this.#hasWarned) {
      this.#hasWarned = true;
      process.emitWarning(
        `the schema of key ${keyText(keyFromBytes(call.key))} does not reproduce its output, so ` +
          "put() and insert() have to guess whether a value is already transformed. " +
          `That is deprecated: ${REMEDY}`,
        "RutileWarning",
      );
    }
    return write;
  }

  /** Finds the fields of a read that a put must not transform again. This may run the schema. */
  fieldsOf(read: Read): FinalFields {
    const { transformed, derived, times } = withDefaultsTransformed(this.#schema, read);
    const isReproduced =
      transformed.length > 0 && read.mayBeReproduced && reproduces(this.#schema, read.output);
    return { transformed: isReproduced ? [] : transformed, derived, times };
  }

  remember(read: Read, call: CodecCall | undefined): void {
    this.#memory.addRead(read.stored, read.output, this.fieldsOf(read), call);
  }

  /**
   * Does not run the schema, because the writer has recorded the result of `fieldsOf`. A default
   * that `output` has gained since then is an output too.
   */
  rememberRecorded(read: RecordedRead, call: CodecCall | undefined): void {
    const { changed, output } = read;
    const transformsAt = transformsIn(this.#schema, output);
    const added = changed.filter((path) => {
      const field = fieldAt(output, path);
      if (field === undefined || !isPackable(field)) return false;
      return read.transformed.length > 0 || transformsAt(path).length > 0;
    });
    const transformed = [...read.transformed, ...added];
    this.#memory.addRead(output, output, { ...read, transformed }, call);
  }
}

/** The schema's output, except that the fields which a read has returned stay as they are. */
function outputOf(schema: StandardSchema, input: unknown, known: Recognized): unknown {
  const { paths, derived, times } = known;
  if (paths[0]!.length === 0) return input;
  const problem = `${pathText(paths[0]!)} has been read, and is already transformed`;
  const trial = revalidate(schema, input, paths);
  if (trial.type === "incomplete") throw new Error(`${problem}: ${REMEDY}`);
  if (trial.type === "invalid") {
    const { message } = errorOf(trial.issues);
    throw new Error(`${message}. ${problem}: ${REMEDY}`, { cause: trial.issues });
  }
  const result = trial.value;
  const isUnchanged = (path: Path): boolean => isSame(fieldAt(result, path), fieldAt(input, path));
  // A derived field would be computed from what was transformed twice.
  if (!paths.every(isUnchanged) && !derived.every(isUnchanged))
    throw new Error(`${problem}: ${REMEDY}`);
  const output = withFinal(result, input, paths);
  const withGivenTimes = withFinal(output, input, times);
  let possible: readonly unknown[] | undefined;
  const candidates = (): readonly unknown[] =>
    (possible ??= possibleInputs({ input: trial.input, result, output }, paths, (path) =>
      known.inputOf(output, path),
    ));
  const transformsAt = transformsIn(schema, output);
  function fitsItsField(path: Path): boolean {
    const [nodes, field] = [transformsAt(path), fieldAt(output, path)];
    const from = known.originsOf(field);
    if (from.some((origin) => nodes.some((node) => addsNoStep(node, origin)))) return true;
    const inputsAt = (): unknown[] => candidates().map((one) => fieldAt(one, path));
    return nodes.every((node) => isOutputOf(node, field, inputsAt(), from));
  }
  const isValid = rulesHold(schema, {
    placeholderInput: trial.input,
    placeholderResult: result,
    toStore: output,
    kept: new PathSet(paths),
    times: new PathSet(times),
    wasRead: (path) => known.wasRead(withGivenTimes, path),
    possibleInputs: candidates,
  });
  if (isValid && paths.every(fitsItsField)) return output;
  throw new Error(`a rule of the schema fails or cannot be checked. ${problem}: ${REMEDY}`);
}
