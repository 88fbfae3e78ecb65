/**
 * Reads a stored value with a schema. The schema may add defaults, leave out the fields that it
 * does not know, and normalize a field as `trim` and coercions do. If it gives a stored field any
 * other content, the read fails: the field would be transformed or computed a second time.
 */
import { pack } from "./built-ins.ts";
import type { CodecCall } from "./codec-call.ts";
import {
  decodeStored,
  finalFieldsOf,
  type Format,
  recordedValue,
  type Stored,
  withUndefinedFields,
} from "./envelope.ts";
import { hasFallback, reproducesChanged } from "./field-schemas.ts";
import {
  copyOf,
  differences,
  fieldAt,
  findFields,
  isSame,
  setField,
  type Path,
  pathText,
  tagOf,
} from "./fields.ts";
import { migrate, stepsFrom, versionText } from "./migrations.ts";
import { DECLARE_VERSION, MOVE_TRANSFORMS } from "./remedies.ts";
import {
  errorOf,
  gives,
  type Issue,
  pathOf,
  reproduces,
  resultOf,
  type StandardSchema,
} from "./schema.ts";
import { traitsOf } from "./schema-traits.ts";
import { leavesOutFields, type SchemaRead } from "./stored-objects.ts";

/** `stored` is as it was before the schema ran. */
interface Read extends SchemaRead {
  readonly issues: readonly Issue[] | undefined;
  /** The schema's trait `replacesValues`. */
  readonly mayReplace: boolean;
}

/** In a subspace without a version. `output` checks the values that are marked as its results. */
export function readUnversioned(
  format: Format,
  body: Uint8Array,
  schema: StandardSchema,
  output: StandardSchema | undefined,
  call: CodecCall | undefined,
): unknown {
  const decoded = decodeStored(format, body);
  const reader = (decoded.notes?.output && output) ?? schema;
  const read = readOf(reader, recordedValue(decoded), decoded);
  if (call !== undefined) call.read = read;
  if (read.issues !== undefined) {
    const isTransformed = reader !== schema || finalFieldsOf(decoded).length > 0;
    if (!isTransformed) throw errorOf(read.issues);
    throw rejected(read.issues, 0, DECLARE_VERSION);
  }
  const changed =
    changedField(reader, read, true) ??
    (reader === schema ? changedResult(schema, read, decoded) : undefined);
  if (changed !== undefined)
    throw new Error(`the schema would change ${pathText(changed)}: ${DECLARE_VERSION}`);
  if (!isPartial(read, call)) return read.value;
  // The input schema may convert the fields that `output` leaves out.
  if (reader === schema || gives(schema, copyOf(read.stored), read.value)) return read.value;
  throw new Error(`\`output\` and \`value\` disagree on its fields: ${DECLARE_VERSION}`);
}

/** The write of the value has checked that `output` reproduces it. */
export function readCurrent(
  format: Format,
  body: Uint8Array,
  version: number,
  call: CodecCall,
): unknown {
  const { output } = call;
  const stored = recordedValue(decodeStored(format, body));
  if (output === undefined) return stored;
  const read = (call.read = readOf(output, stored, undefined));
  if (read.issues !== undefined)
    throw rejected(read.issues, version, "raise `version`, and add a migration");
  refuseChange(changedField(output, read, false));
  isPartial(read, call);
  return read.value;
}

/** Applies the migrations, and then `output`. */
export function readOlder(
  format: Format,
  body: Uint8Array,
  version: number,
  schema: StandardSchema | undefined,
  call: CodecCall,
): unknown {
  const { output, migrations } = call;
  // MessagePack decodes to views of its bytes, which a migration may change.
  const isShared = format.nativeTypes.includes("Uint8Array");
  const decoded = decodeStored(format, isShared ? new Uint8Array(body) : body);
  const mayBeInput = version === 0 && decoded.notes === undefined;
  const stored = recordedValue(decoded);
  // If a migration fails, a write must know which fields it would replace.
  if (output !== undefined) call.read = { stored, value: undefined };
  const steps = stepsFrom(migrations!, version, mayBeInput);
  const converted = migrate(steps, stored);
  if (output === undefined) return converted;
  const read = (call.read = readOf(output, converted, decoded));
  call.isMigrated = steps.length > 0;
  if (read.issues !== undefined) throw rejected(read.issues, version, "convert it in `migrations`");
  refuseChange(changedField(output, read, true));
  isPartial(read, call);
  if (steps.length > 0) return read.value;
  if (schema === output) refuseChange(changedResult(output, read, decoded));
  if (mayBeInput && schema !== undefined && schema !== output) refuseInput(schema, read.stored);
  return read.value;
}

/** If the schema rejects the value, it gets the other values that the same bytes may stand for. */
function readOf(schema: StandardSchema, stored: unknown, decoded: Stored | undefined): Read {
  const read = checked(schema, stored);
  if (read.issues === undefined) return read;
  const derived = decoded?.notes?.derived;
  const other = derived ? withUndefinedFields(stored, derived) : withNumbers(stored, read.issues);
  const retried = other === undefined ? read : checked(schema, other);
  return retried.issues === undefined ? retried : read;
}

function checked(schema: StandardSchema, stored: unknown): Read {
  const { changesInput, replacesValues } = traitsOf(schema);
  const { issues, value } = resultOf(schema, changesInput ? copyOf(stored) : stored);
  return { stored, value, issues, mayReplace: replacesValues };
}

/**
 * Other languages store a large number as an integer of 64 bits, as MessagePack here stores a
 * `bigint`. Returns a copy with numbers in the rejected fields, or undefined if there are none.
 */
function withNumbers(stored: unknown, issues: readonly Issue[]): unknown {
  const isNumber = (field: unknown): boolean =>
    typeof field === "bigint" && Number.isSafeInteger(Number(field));
  const paths = Array.from(issues, pathOf).flatMap((path) =>
    findFields(fieldAt(stored, path), isNumber, path),
  );
  if (paths.length === 0) return undefined;
  let copy = copyOf(stored);
  for (const path of paths) copy = setField(copy, path, Number(fieldAt(copy, path)));
  return copy;
}

/** Whether the read has left out stored fields, which it then reports to the subspace. */
function isPartial(read: Read, call: CodecCall | undefined): boolean {
  if (call === undefined || !leavesOutFields(read.stored, read.value)) return false;
  return (call.isPartial = true);
}

/**
 * The first field to which the schema has given another content. With `checksResult`, any change
 * counts that the schema would not leave as it is, because the value may never have passed it.
 */
function changedField(
  schema: StandardSchema,
  { stored, value, mayReplace }: Read,
  checksResult: boolean,
): Path | undefined {
  if (!mayReplace) return undefined;
  const changed = differences(stored, value);
  if (changed.length === 0) return undefined;
  // A date and its text, or an instance and its properties, have one stored form.
  const [before, after] = [pack(stored).value, pack(value).value];
  const inForm = differences(before, after);
  const replaced = inForm.find(
    (path) =>
      !keepsContent(fieldAt(before, path), fieldAt(after, path), fieldAt(value, path)) &&
      !hasFallback(schema, path),
  );
  if (replaced !== undefined || inForm.length === 0 || !checksResult) return replaced;
  const isStable =
    reproducesChanged(schema, stored, value, changed) || gives(schema, copyOf(after), value);
  return isStable ? undefined : inForm[0];
}

/**
 * The first field that an earlier release has marked as a transform's result, and that the read has
 * changed. The schema takes that result for an invalid or missing input, so neither a fallback nor
 * a default may replace it. Only a schema that computes no field from others may leave it out.
 */
function changedResult(schema: StandardSchema, read: Read, decoded: Stored): Path | undefined {
  const results = read.mayReplace ? finalFieldsOf(decoded) : [];
  if (results.length === 0) return undefined;
  const mayRemove = !traitsOf(schema).spansFields;
  const [before, after] = [pack(read.stored).value, pack(read.value).value];
  for (const result of results)
    for (const inner of differences(fieldAt(before, result), fieldAt(after, result))) {
      const path = [...result, ...inner];
      const isNewDefault = inner.length > 0 && fieldAt(before, path) === undefined;
      if (!isNewDefault && !(mayRemove && fieldAt(after, path) === undefined)) return path;
    }
  return undefined;
}

/** `before` and `after` are stored forms of a field, and `result` is the field itself. */
function keepsContent(before: unknown, after: unknown, result: unknown): boolean {
  if (before === undefined || before === null || after === undefined) return true;
  if (typeof before === "object" || typeof after === "object") return false;
  if (tagOf(result) === "Date") return Number(new Date(before as string)) === Number(result);
  if (typeof before !== typeof after)
    return textOf(before) === textOf(after) || Number(before) === Number(after);
  return typeof before === "string" && folded(before) === folded(after as string);
}

const textOf = (primitive: unknown): string => String(primitive);
const folded = (text: string): string => text.trim().normalize("NFKC").toUpperCase();

/**
 * Release 0.5.0 stored the input wherever the schema does not reproduce its result. Such a value
 * may also be a result that was stored before the schema got its transform.
 */
function refuseInput(schema: StandardSchema, stored: unknown): void {
  let value: unknown;
  try {
    const result = resultOf(schema, copyOf(stored));
    if (result.issues !== undefined) return;
    value = result.value;
  } catch {
    return;
  }
  if (isSame(pack(stored).value, pack(value).value) || reproduces(schema, value)) return;
  throw new Error(
    "it may be an input of the schema or a result. Declare migrations[0]: " +
      "`(input) => schema.parse(input)` if release 0.5.0 has stored such values, and " +
      "`(result) => result` if they were stored without this transform",
  );
}

function refuseChange(path: Path | undefined): void {
  if (path !== undefined)
    throw new Error(`\`output\` would change ${pathText(path)}: ${MOVE_TRANSFORMS}`);
}

const rejected = (issues: readonly Issue[], version: number, remedy: string): Error =>
  new Error(`${errorOf(issues).message}. It has ${versionText(version)}: ${remedy}`, {
    cause: issues,
  });
