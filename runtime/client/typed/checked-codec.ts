/**
 * A codec that stores a schema's output, and never its input. A read returns that output. If the
 * schema cannot reproduce it from the stored form, an envelope (`envelope.ts`) says which parts are
 * final. A read validates all others, so that a changed schema can reject or complete old values.
 */
import { isPackable, pack, unpack } from "./built-ins.ts";
import type { Codec } from "./codecs.ts";
import { decodeStored, encodeEnvelope, type FinalParts, type Format } from "./envelope.ts";
import { differences, isSame, partAt, type Path, PathSet, pathText, tagOf } from "./parts.ts";
import { type Recognized, ReturnedParts } from "./returned-parts.ts";
import { revalidate, withFinal } from "./revalidation.ts";
import { timesIn, timesSetBy } from "./times.ts";
import { errorOf, type Issue, pathOf, resultOf, type StandardSchema, validated } from "./schema.ts";

/** Gives the codec for the values of one key. */
export const FOR_KEY: unique symbol = Symbol.for("rutile.codec.forKey");

export interface KeyedCodec<Value, Input> extends Codec<Value, Input> {
  readonly [FOR_KEY]?: (key: string) => Codec<Value, Input>;
}

/** Each round of the search for final parts adds some. After these, the whole value is final. */
const MAX_ROUNDS = 8;

export function checkedCodec<Input, Output>(
  schema: StandardSchema<Input, Output>,
  format: Format,
): Codec<Output, Input> {
  const returned = new ReturnedParts();
  const forKey = (key: string): Codec<Output, Input> => ({
    encode(input) {
      const kept = returned.recognize(key, input);
      return stored(schema, format, input, outputOf(schema, input, kept), kept);
    },
    decode(bytes) {
      const { output, transformed, derived } = read(schema, format, bytes);
      returned.remember(key, output, transformed, derived);
      return output as Output;
    },
  });
  // Not enumerable: a copy with another `encode` or `decode` must not have it.
  return Object.defineProperty(forKey(""), FOR_KEY, { value: forKey });
}

function read(
  schema: StandardSchema,
  format: Format,
  bytes: Uint8Array,
): { readonly output: unknown } & Omit<FinalParts, "times"> {
  const { value: packed, notes = {} } = decodeStored(format, bytes);
  const { types = [], transformed = [], derived = [], times = [] } = notes;
  const value = unpack(packed, types);
  const result = reread(schema, value, { transformed, derived, times });
  if ("issues" in result) throw errorOf(result.issues);
  const output = result.value;
  // Release 0.5.0 stored inputs, and a changed schema may have new transforms.
  const changed = differences(value, output);
  return {
    output,
    transformed: [...transformed, ...replacedAmong(changed, value, output)],
    derived: [...derived, ...changed.filter((path) => partAt(value, path) === undefined)],
  };
}

/** What a read makes of a stored value. */
function reread(
  schema: StandardSchema,
  value: unknown,
  { transformed, derived, times }: FinalParts,
): { readonly value: unknown } | { readonly issues: readonly Issue[] } {
  const final = [...transformed, ...derived, ...times];
  if (final.length === 0) {
    const { issues, value: output } = resultOf(schema, value);
    return issues === undefined ? { value: output } : { issues };
  }
  if (final.some((path) => path.length === 0)) return { value };
  const result = revalidate(schema, value, final);
  if (result.type === "invalid") return result;
  if (result.type === "incomplete") return { value };
  // A changed schema may have removed a field.
  const left = [...transformed, ...times].filter((at) => partAt(result.value, at) !== undefined);
  return { value: withFinal(result.value, value, [...left, ...derived]) };
}

const replacedAmong = (changed: readonly Path[], input: unknown, output: unknown): Path[] =>
  changed.filter((path) => {
    const part = partAt(output, path);
    return partAt(input, path) !== undefined && part !== undefined && isPackable(part);
  });

/** The schema's output, except that the parts which a read has returned stay as they are. */
function outputOf(schema: StandardSchema, input: unknown, kept: Recognized): unknown {
  const { paths, derived } = kept;
  if (paths.length === 0) return validated(schema, input);
  if (paths[0]!.length === 0) return input;
  const result = revalidate(schema, input, paths);
  if (result.type === "invalid") throw errorOf(result.issues);
  if (result.type === "valid") {
    const isUnchanged = (path: Path): boolean =>
      isSame(partAt(result.value, path), partAt(input, path));
    // A derived part would be computed from what was transformed twice.
    if (paths.every(isUnchanged) || derived.every(isUnchanged))
      return withFinal(result.value, input, paths);
  }
  const remedy = "pass the input for it, or let the schema accept its own output unchanged";
  throw new Error(`${pathText(paths[0]!)} has been read, and is already transformed: ${remedy}`);
}

function stored(
  schema: StandardSchema,
  format: Format,
  input: unknown,
  output: unknown,
  kept: Recognized,
): Uint8Array {
  const changed = differences(input, output);
  const replaced = [...kept.paths, ...replacedAmong(changed, input, output)];
  const anyTimes = changed.flatMap((path) => timesIn(partAt(output, path), path));
  const clocks = timesSetBy(schema, output, anyTimes, replaced);
  // As without a schema, an instance that the schema has only passed on loses its class.
  const isOfInput = (path: Path): boolean =>
    partAt(output, path) === partAt(input, path) && !isPackable(partAt(output, path));
  const lostIn = (value: unknown): Path[] =>
    differences(output, value).filter((path) => !isOfInput(path));
  if (clocks === undefined || clocks.length === 0) {
    try {
      const bytes = format.encode(output);
      if (lostIn(validated(schema, format.decode(bytes))).length === 0) return bytes;
    } catch {
      // The format or the schema needs the notes of an envelope.
    }
  }
  const { value: packed, types } = pack(output);
  const value = unpack(format.decode(format.encode(packed)), types);
  const setTimes = new PathSet(clocks ?? []);
  const transformed = replaced.filter((path) => setTimes.indexOf(path) === undefined);
  const covered = new PathSet(transformed);
  const times = clocks ?? anyTimes.filter((path) => covered.indexOf(path) === undefined);
  const derived: Path[] = [];
  for (let round = 1; ; round++) {
    const result = tried(() => reread(schema, value, { transformed, derived, times }));
    const wrong = "issues" in result ? result.issues.map(pathOf) : lostIn(result.value);
    if (wrong.length === 0)
      return encodeEnvelope(format, packed, { types, transformed, derived, times });
    const lost =
      "issues" in result ? undefined : wrong.find((at) => !isPackable(partAt(output, at)));
    if (lost !== undefined || round > MAX_ROUNDS) throw cannotHold(output, lost ?? wrong[0]!);
    for (const path of round < MAX_ROUNDS ? wrong : [[]]) derived.push(path);
  }
}

/** A transform may throw at its own output. That is an issue of the whole value. */
function tried(call: () => ReturnType<typeof reread>): ReturnType<typeof reread> {
  try {
    return call();
  } catch (error) {
    return { issues: [{ message: String(error) }] };
  }
}

function cannotHold(output: unknown, path: Path): Error {
  const part = partAt(output, path) as { readonly constructor?: { readonly name?: string } };
  const what = `the ${part?.constructor?.name ?? tagOf(part)} that the schema makes of ${pathText(path)}`;
  const remedies = [
    "let the schema return plain data",
    "give the class a toJSON() that returns the schema's input",
    "or pass your own { encode, decode }",
  ];
  return new Error(`the codec cannot hold ${what}: ${remedies.join(", ")}`);
}
