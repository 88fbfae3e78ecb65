/**
 * In a subspace with an `output` schema, an explicit write records that it has stored an output,
 * and a read checks such a value with `output` alone. The record is one more note of the envelope.
 * The value and the other notes stay as they are without it, so release 0.7.0 and subspaces without
 * `output` read the same value by ignoring the record.
 */
import { isPackable, pack } from "../built-ins.ts";
import type { CodecCall } from "../codec-call.ts";
import { lostFields } from "./declared-types.ts";
import {
  decodeStored,
  encodeEnvelope,
  type FinalFields,
  type Format,
  hasEnvelopeHeader,
  recordedValue,
  type Stored,
} from "../envelope.ts";
import {
  copyOf,
  differences,
  fieldAt,
  findFields,
  isPlainData,
  isSame,
  type Path,
  PathSet,
  pathText,
  withFields,
} from "../fields.ts";
import { withFinal } from "./revalidation.ts";
import {
  errorOf,
  passes,
  type Result,
  resultKeepingInput,
  resultOf,
  type StandardSchema,
  validated,
} from "../schema.ts";

export interface RecordedRead extends FinalFields {
  readonly stored: unknown;
  /** What `output` has made of `stored`. */
  readonly output: unknown;
  /** Where the two differ. */
  readonly changed: readonly Path[];
}

/** A value that has been encoded without the record. */
export interface Unrecorded {
  readonly bytes: Uint8Array;
  readonly written: unknown;
  /** What a read of `bytes` returns. */
  readonly read: unknown;
  /** What a plain `put` has to remember of a read. Finding that out takes the input schema. */
  readonly fields?: FinalFields;
  readonly call?: CodecCall | undefined;
  /** The result of `output` for a copy of `written`, if it is known. */
  readonly validation?: Result | undefined;
}

export interface Encoded extends Pick<Unrecorded, "bytes" | "read"> {
  readonly warning?: string | undefined;
}

/** Throws if `output` rejects the value. Changes `decoded`, as `recordedValue` does. */
export function readRecorded(output: StandardSchema, decoded: Stored): RecordedRead {
  const all = { ...decoded.notes, ...decoded.notes?.output };
  const { kept = [], transformed = [], derived = [], times = [] } = all;
  const stored = recordedValue(decoded);
  const { issues, value } = resultOf(output, stored);
  if (issues !== undefined) throw errorOf(issues);
  const read = withFinal(value, stored, kept);
  return { stored, output: read, changed: differences(stored, read), transformed, derived, times };
}

/**
 * Completes what the input schema has made of a recorded value. The input schema does not see the
 * recorded defaults, and `output` would draw one such as a random id again.
 */
export function completeConverted(
  output: StandardSchema,
  decoded: Stored,
  converted: unknown,
): { readonly value: unknown; readonly isAccepted: boolean } {
  const { defaults = [], kept = [] } = decoded.notes?.output ?? {};
  const completed = withFinal(
    converted,
    recordedValue(decoded),
    defaults.map(([path]) => path),
  );
  // A changed `output` may forbid a field for which it once had a default.
  for (const value of [completed, converted]) {
    if (!passes(output, value)) continue;
    const remaining = kept.filter((path) => fieldAt(value, path) !== undefined);
    return { value: withFinal(validated(output, value), value, remaining), isAccepted: true };
  }
  return { value: completed, isAccepted: false };
}

/**
 * Returns the bytes with the record, and what a read of them returns. Throws if `output` alone
 * would not return the written value, apart from adding its defaults.
 */
export function withRecord(
  output: StandardSchema,
  format: Format,
  unrecorded: Unrecorded,
): Encoded {
  const { written, fields, call } = unrecorded;
  const isPlain = isPlainData(written);
  const { value, notes = {} }: Stored =
    isPlain && !hasEnvelopeHeader(format, unrecorded.bytes)
      ? { value: written }
      : decodeStored(format, unrecorded.bytes);
  const recordOf = (lists: object): object =>
    Object.fromEntries(
      Object.entries(lists).filter(([name, list]) => !isSame(list, fieldAt(notes, [name]) ?? [])),
    );
  // For plain data, one validation of the stored form also shows what a read returns.
  const isStoredAsItIs = isPlain && isSame(written, value);
  const { issues, value: checked } = isStoredAsItIs
    ? (unrecorded.validation ?? resultOf(output, copyOf(value)))
    : resultKeepingInput(output, written);
  if (issues !== undefined) throw errorOf(issues);
  const changed = differences(written, checked);
  if (isStoredAsItIs && changed.length === 0) {
    const bytes = encodeEnvelope(format, value, { ...notes, output: recordOf({ ...fields }) });
    return { bytes, read: checked };
  }
  // Defaults are stored, because one such as a random id would otherwise change at each read.
  const added = changed
    .filter((path) => fieldAt(written, path) === undefined)
    .map((path) => [path, fieldAt(checked, path)] as const);
  const expected = withFields(written, added);
  // The formats leave out a field that is undefined, but a schema may demand that it is present.
  // If the input schema demands that, the stored value has null there.
  const absent = undefinedFieldsIn(expected)
    .filter((path) => fieldAt(value, path) !== null)
    .map((path) => [path, undefined] as const);
  const demanded =
    absent.length === 0 || passes(output, withFields(expected, absent)) ? [] : absent;
  // Plain JSON has null for NaN and the infinities, from which no note can restore them.
  const types = pack(expected, { keepsUndefined: true }).types.filter(([at, type]) =>
    type === "Undefined" && typeof at.at(-1) === "string"
      ? fieldAt(value, at) === null
      : type !== "Number" || fieldAt(value, at) !== null,
  );
  const lists = {
    ...fields,
    defaults: [...added, ...demanded].map(([path, field]) => [path, pack(field).value]),
    types: [...demanded.map(([path]) => [path, "Undefined"]), ...types],
  };
  const record = recordOf(lists);
  let bytes = encodeEnvelope(format, value, { ...notes, output: record });
  const trial = readRecorded(output, decodeStored(format, bytes.slice()));
  // A change that gives the written field back, such as the creation of an instance, is wanted.
  const kept = trial.changed.filter(
    (path) =>
      fieldAt(trial.stored, path) !== undefined &&
      !isSame(fieldAt(expected, path), fieldAt(trial.output, path)),
  );
  const undecided = kept.filter((path) => call?.undecided?.has(call.key, written, path) === true);
  if (kept.length > 0)
    bytes = encodeEnvelope(format, value, {
      ...notes,
      output: { ...record, ...recordOf({ kept, undecided }) },
    });
  const read = withFinal(trial.output, trial.stored, kept);
  // An instance may lose its class only if it also does so without the record.
  const lost = lostFields(expected, read);
  const lostAnyway = new PathSet(lost.length === 0 ? [] : lostFields(written, unrecorded.read));
  for (const path of lost) {
    const field = fieldAt(expected, path);
    const losesOnlyClass = !isPackable(field) || isSame(field, fieldAt(read, path));
    if (!losesOnlyClass || lostAnyway.indexOf(path) === undefined)
      throw new Error(`${pathText(path)} would be changed or removed`);
  }
  const unexpected = kept.find((path) => !undecided.includes(path));
  return { bytes, read, warning: unexpected && keptWarning(unexpected) };
}

const undefinedFieldsIn = (value: unknown): readonly Path[] =>
  findFields(value, (field) => field === undefined).filter((at) => typeof at.at(-1) === "string");

const messageOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

const keptWarning = (path: Path): string =>
  `the schema \`output\` would change or remove ${pathText(path)}. Reads return it as it is ` +
  "stored, but putOutput() applies `output`: let that describe the whole stored value";

/** The warning for an error of `readRecorded`. */
export const rejectedWarning = (error: unknown): string =>
  `the schema \`output\` rejects a stored value (${messageOf(error)}). Such values are read ` +
  "without `output`, and their fields may be computed again: correct them with putOutput(), or " +
  "declare `version` and `migrations` in the subspace";

/** The warning for an error of `withRecord`. */
export const unrecordedWarning = (error: unknown): string =>
  "the schema `output` does not return a value as it was written " +
  `(${messageOf(error)}). Such values are read without ` +
  "`output`, and their fields may be computed again: let `output` describe the whole stored value, " +
  "and create any instances from their stored form";
