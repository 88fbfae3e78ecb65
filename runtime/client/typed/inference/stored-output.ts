/**
 * Stores a schema's output so that a read returns it. If the schema cannot reproduce it from the
 * stored form, an envelope (`envelope.ts`) says which fields are final. A read validates all
 * others, so that a changed schema can reject or complete old values.
 */
import { isPackable, pack, unpack } from "../built-ins.ts";
import {
  decodeStored,
  encodeEnvelope,
  type FinalFields,
  type Format,
  type Stored,
} from "../envelope.ts";
import { reproducesChanged } from "../field-schemas.ts";
import {
  changesOf,
  copyOf,
  differences,
  isSame,
  fieldAt,
  type Path,
  PathSet,
  shapeOf,
  withFields,
} from "../fields.ts";
import { ownTransformsIn } from "./plain-put/moved-fields.ts";
import { withRequiredFields } from "./required-fields.ts";
import { revalidate, withFinal } from "./revalidation.ts";
import {
  errorOf,
  type Issue,
  pathOf,
  reproduces,
  resultOf,
  type StandardSchema,
  validated,
} from "../schema.ts";
import { possibleClocks, timesSetBy } from "./times.ts";

/** Each round of the search for final fields adds some. After these, the whole value is final. */
const MAX_ROUNDS = 8;

export interface Write {
  /** The output itself, if the caller has given that. */
  readonly input: unknown;
  readonly output: unknown;
  readonly hasInput: boolean;
  /** The result of `changesOf`, if it is known. */
  readonly changed: readonly Path[] | undefined;
  /** The schema returns this output unchanged. */
  readonly isReproduced: boolean;
  /** The fields of `input` that were transformed by an earlier write. */
  readonly kept: readonly Path[];
}

/** Validates an input. */
export function writeOf(schema: StandardSchema, input: unknown): Write {
  const output = validated(schema, input);
  const changed = changesOf(input, output);
  const isReproduced =
    changed === undefined
      ? isSame(input, output) || reproduces(schema, output)
      : reproducesChanged(schema, input, output, changed);
  return { input, output, hasInput: true, changed, isReproduced, kept: [] };
}

export interface Read extends FinalFields {
  /** Where it differs from `output`, it is an input. */
  readonly stored: unknown;
  readonly output: unknown;
  /** Where the two differ. */
  readonly changed: readonly Path[];
  /** False if the read has shown that the schema changes or rejects `output`. */
  readonly mayBeReproduced: boolean;
  /** The result of `revalidate` for `output` and its transformed and derived fields, if known. */
  readonly revalidated: unknown;
}

/** Changes `stored`, which must have just been decoded. */
export function readOutput(schema: StandardSchema, stored: Stored): Read {
  const { value: packed, notes = {} } = stored;
  const { types = [], transformed = [], derived = [], times = [] } = notes;
  const value = unpack(packed, types);
  const final = { transformed, derived, times };
  const result = reread(schema, value, final);
  if (derived.length === 0 || "issues" in result) return readOf(value, final, result);
  const output = withRequiredFields(schema, result.value, final, result.revalidated);
  return readOf(value, final, { ...result, value: output });
}

function readOf(
  value: unknown,
  { transformed, derived, times }: FinalFields,
  result: ReturnType<typeof reread>,
): Read {
  if ("issues" in result) throw errorOf(result.issues);
  const output = result.value;
  // Release 0.5.0 stored inputs, and a changed schema may have new transforms.
  const changed = differences(value, output);
  return {
    stored: value,
    output,
    changed,
    times,
    mayBeReproduced: changed.length > 0 || result.isAltered !== true,
    revalidated: changed.length === 0 && times.length === 0 ? result.revalidated : undefined,
    transformed: [...transformed, ...replacedAmong(changed, value, output)],
    derived: [...derived, ...changed.filter((path) => fieldAt(value, path) === undefined)],
  };
}

/** What a read makes of a stored value. */
function reread(
  schema: StandardSchema,
  value: unknown,
  { transformed, derived, times }: FinalFields,
):
  | { readonly value: unknown; readonly isAltered?: boolean; readonly revalidated?: unknown }
  | { readonly issues: readonly Issue[] } {
  const final = [...transformed, ...derived, ...times];
  if (final.length === 0) {
    const { issues, value: output } = resultOf(schema, value);
    return issues === undefined ? { value: output } : { issues };
  }
  if (final.some((path) => path.length === 0)) return { value };
  const result = revalidate(schema, value, final);
  if (result.type === "invalid") return result;
  if (result.type === "incomplete") return { value, isAltered: true };
  // A changed schema may have removed a field.
  const left = [...transformed, ...times].filter((at) => fieldAt(result.value, at) !== undefined);
  const isAltered = !isSame(result.input, value) || !isSame(result.value, value);
  const output = withFinal(result.value, value, [...left, ...derived]);
  return { value: output, isAltered, revalidated: result.value };
}

export const replacedAmong = (changed: readonly Path[], input: unknown, output: unknown): Path[] =>
  changed.filter((path) => {
    const field = fieldAt(output, path);
    return fieldAt(input, path) !== undefined && field !== undefined && isPackable(field);
  });

export interface StoredOutput {
  readonly bytes: Uint8Array;
  /** What a read of `bytes` gives. It reuses the read with which the write was checked. */
  readonly read: () => Read;
}

const NO_FINAL_FIELDS: FinalFields = { transformed: [], derived: [], times: [] };

/**
 * Undefined if no read would give the output back. `inputs` are stored in place of the output's
 * fields, for each read to transform.
 */
export function storeOutput(
  schema: StandardSchema,
  format: Format,
  write: Write,
  inputs: readonly (readonly [Path, unknown])[] = [],
): StoredOutput | undefined {
  const usual = searchStoredForm(schema, format, write, inputs, false);
  if (usual?.derived === undefined || usual.derived.length === 0) return usual;
  if (!pack(withFields(write.output, inputs)).omitsFields) return usual;
  // A schema may demand that an undefined field is present. Such fields are stored if a read then
  // returns one, and needs fewer derived fields.
  const complete = searchStoredForm(schema, format, write, inputs, true);
  if (complete === undefined || !pack(complete.read().output).omitsFields) return usual;
  const remaining = new PathSet(complete.derived ?? []);
  return usual.derived.some((path) => remaining.indexOf(path) === undefined) ? complete : usual;
}

function searchStoredForm(
  schema: StandardSchema,
  format: Format,
  { input, output, hasInput, isReproduced, kept }: Write,
  inputs: readonly (readonly [Path, unknown])[],
  keepsUndefined: boolean,
): (StoredOutput & { readonly derived?: readonly Path[] }) | undefined {
  const content = withFields(output, inputs);
  const changed = differences(input, content);
  const replaced = isReproduced ? [] : [...kept, ...replacedAmong(changed, input, content)];
  const anyTimes = possibleClocks(content, hasInput ? { input, changed } : undefined);
  const clocks = timesSetBy(schema, content, anyTimes, replaced);
  // An instance that the schema has only passed on may lose its class, unless `declared-types.ts`
  // refuses that. The read must then return its stored form, and not transform that again.
  const isOfInput = (path: Path): boolean =>
    (hasInput || isReproduced) &&
    fieldAt(output, path) === fieldAt(input, path) &&
    !isPackable(fieldAt(output, path));
  const isExcused = (path: Path, stored: unknown, read: unknown): boolean =>
    isOfInput(path) &&
    (!isPackable(fieldAt(read, path)) || isSame(fieldAt(stored, path), fieldAt(read, path)));
  const lostIn = (stored: unknown, read: unknown): Path[] =>
    differences(output, read).filter((path) => !isExcused(path, stored, read));
  function withoutEnvelope(value: unknown): StoredOutput | undefined {
    if (clocks !== undefined && clocks.length > 0) return undefined;
    try {
      const bytes = format.encode(value);
      // MessagePack decodes to views of its bytes, which a transform may change.
      const stored = format.decode(bytes.slice());
      const { issues, value: read } = resultOf(schema, stored);
      if (issues !== undefined) return undefined;
      const isKept =
        isSame(output, read) ||
        (!isPackable(output) && lostIn(format.decode(bytes), read).length === 0);
      return isKept
        ? { bytes, read: () => readOf(stored, NO_FINAL_FIELDS, { value: read }) }
        : undefined;
    } catch {
      // The format or the schema needs the notes of an envelope.
      return undefined;
    }
  }
  const plain = withoutEnvelope(content);
  if (plain !== undefined) return plain;
  const { value: packed, types } = pack(content, { keepsUndefined });
  // A coercion reads a bigint back from its text, also in release 0.5.0.
  const coerced = isReproduced && !keepsUndefined ? withoutEnvelope(packed) : undefined;
  if (coerced !== undefined) return coerced;
  const value = unpack(format.decode(format.encode(packed)), types);
  const setTimes = new PathSet(clocks ?? []);
  const transformed = replaced.filter((path) => setTimes.indexOf(path) === undefined);
  const covered = new PathSet(transformed);
  const times = clocks ?? anyTimes.filter((path) => covered.indexOf(path) === undefined);
  const reads = new Map<FinalFields, () => Read>();
  const wrongWith = (final: FinalFields): readonly Path[] => {
    const copy = copyOf(value);
    const result = tried(() => reread(schema, copy, final));
    reads.set(final, () => readOf(copy, final, result));
    return "issues" in result ? Array.from(result.issues, pathOf) : lostIn(value, result.value);
  };
  const derived: Path[] = [];
  for (let round = 1; round <= MAX_ROUNDS + 1; round++) {
    const found = { transformed, derived, times };
    const wrong = wrongWith(found);
    if (wrong.length === 0) {
      const sorted = hasInput ? found : withTransformed(schema, value, found);
      const final = sorted === found || wrongWith(sorted).length > 0 ? found : sorted;
      const safe = safeInOlderReleases(schema, value, final);
      const bytes = encodeEnvelope(format, packed, { types, ...safe });
      const readAgain = (): Read => readOutput(schema, decodeStored(format, bytes.slice()));
      return { bytes, read: reads.get(safe) ?? readAgain, derived };
    }
    for (const path of round < MAX_ROUNDS ? wrong : [[]]) derived.push(path);
  }
  return undefined;
}

/**
 * Releases 0.6.0 and 0.7.0 return a final field with the changes that a transform makes to it in
 * place. If there are any, the whole value becomes final, so that no read runs the schema.
 */
function safeInOlderReleases(
  schema: StandardSchema,
  value: unknown,
  found: FinalFields,
): FinalFields {
  const { transformed, derived, times } = found;
  const final = [...transformed, ...derived, ...times];
  const objects = final.filter((path) => typeof fieldAt(value, path) === "object");
  if (objects.length === 0 || final.some((path) => path.length === 0)) return found;
  const copy = copyOf(value);
  revalidate(schema, copy, final, resultOf);
  if (objects.every((path) => isSame(fieldAt(copy, path), fieldAt(value, path)))) return found;
  return { transformed: [...transformed, ...derived], derived: [[]], times };
}

/**
 * Without the input, every final field is first taken for derived. It stays so only if the schema
 * makes it when it is left out, other than as a default. One item answers for all items of an
 * array.
 */
function withTransformed(schema: StandardSchema, value: unknown, found: FinalFields): FinalFields {
  const final = [...found.derived, ...found.times];
  const answers = new Map<string, boolean>();
  const hasOwnTransform = ownTransformsIn(schema, value);
  function isComputed(path: Path): boolean {
    if (hasOwnTransform(path)) return false;
    const place = shapeOf(path);
    if (!answers.has(place)) {
      const others = final.filter((other) => other !== path);
      const result = revalidate(schema, withFields(value, [[path, undefined]]), others);
      answers.set(place, result.type === "valid" && fieldAt(result.value, path) !== undefined);
    }
    return answers.get(place)!;
  }
  const isPresent = (path: Path): boolean => fieldAt(value, path) !== undefined;
  // The test for the clock needs placeholders for the final fields, which are known only now.
  const times = timesSetBy(schema, value, found.times, final) ?? [];
  return {
    transformed: final.filter((path) => isPresent(path) && !times.includes(path)),
    derived: found.derived.filter((path) => !isPresent(path) || isComputed(path)),
    times,
  };
}

/** A transform may throw at its own output. That is an issue of the whole value. */
function tried(call: () => ReturnType<typeof reread>): ReturnType<typeof reread> {
  try {
    return call();
  } catch (error) {
    return { issues: [{ message: String(error) }] };
  }
}
