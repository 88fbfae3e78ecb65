/**
 * A plain `put` does not say whether its value is an input or an output. That matters only if the
 * schema does not reproduce its output. For such schemas this file keeps what programs of release
 * 0.6.0 rely on: a transformed part that a read has returned is not transformed again. It is
 * recognized in the object that was returned, and in a copy that the same client writes to the same
 * key at the same path.
 *
 * That is a guess. Add no rules to it: `putInput` and `putOutput` need none.
 */
import { createHash } from "node:crypto";
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { keyText } from "../../../engine/client/bytes.ts";
import { isPackable, pack } from "./built-ins.ts";
import type { CodecCall } from "./codec-call.ts";
import { rulesHold, uncheckableAround } from "./enclosing-rules.ts";
import { childrenOf, isSame, partAt, type Path, PathSet, pathText, withParts } from "./parts.ts";
import { revalidate, withFinal } from "./revalidation.ts";
import { errorOf, produces, reproduces, type StandardSchema } from "./schema.ts";
import { type Read, type Write, writeOf } from "./stored-output.ts";

const REMEDY = "pass the input to putInput(), or a value that was read to putOutput()";

/** The most recently read keys, and for each the most recent different values. */
const MAX_KEYS = 10_000;
const MAX_READS = 4;
const MAX_DIGEST = 64;

/** Digests of parts, by their place. */
type Digests = Map<string, Set<string>>;

interface Returned {
  readonly digests: Digests;
  readonly derived: readonly Path[];
  /** Digests of the enclosing parts whose rules cannot be applied again, for each recent read. */
  readonly enclosing: readonly Digests[];
  /** Equal for reads that have returned the same parts. */
  readonly id: string;
}

interface Recognized {
  readonly paths: readonly Path[];
  /** The derived parts of the values that they are from. */
  readonly derived: readonly Path[];
  readonly enclosing: readonly Digests[];
}

export class PlainPut {
  readonly #schema: StandardSchema;
  readonly #byClient = new WeakMap<object, Map<string, readonly Returned[]>>();
  readonly #byParent = new WeakMap<object, Omit<Returned, "id">>();
  #hasRemembered = false;
  #hasWarned = false;

  constructor(schema: StandardSchema) {
    this.#schema = schema;
  }

  /** Validates a value that may be an input, an output, or a mixture of both. */
  check(input: unknown, call: CodecCall | undefined): Write {
    const known = this.#recognize(input, call);
    const kept = known.paths;
    const write: Write =
      kept.length === 0
        ? writeOf(this.#schema, input)
        : {
            input,
            output: outputOf(this.#schema, input, known),
            hasInput: true,
            isReproduced: false,
            kept,
          };
    if (!write.isReproduced && call !== undefined && !this.#hasWarned) {
      this.#hasWarned = true;
      process.emitWarning(
        `the schema of key ${keyText(keyFromBytes(call.key))} does not reproduce its output, so ` +
          `put() and insert() have to guess whether a value is already transformed: ${REMEDY}`,
        "RutileWarning",
      );
    }
    return write;
  }

  remember(
    { output: value, transformed: paths, derived, mayBeReproduced }: Read,
    call: CodecCall | undefined,
  ): void {
    if (paths.length === 0 || (mayBeReproduced && reproduces(this.#schema, value))) return;
    this.#hasRemembered = true;
    const [byKey, key] = [this.#readsOf(call), keyOf(call)];
    const digests: Digests = new Map();
    const around: Digests = new Map();
    for (const path of uncheckableAround(this.#schema, paths)) {
      const part = partAt(value, path);
      if (isPackable(part)) add(around, placeOf(path), digestOf(part));
    }
    const enclosing = around.size === 0 ? [] : [around];
    let all = "";
    for (const path of paths) {
      const digest = digestOf(partAt(value, path));
      add(digests, placeOf(path), digest);
      all += digest;
      const parent = path.length === 0 ? undefined : partAt(value, path.slice(0, -1));
      if (typeof parent !== "object" || parent === null) continue;
      const known = this.#byParent.get(parent) ?? { digests: new Map(), derived, enclosing };
      add(known.digests, placeOf(path.slice(-1)), digest);
      this.#byParent.set(parent, known);
    }
    const id = shortened(all);
    const others = (byKey.get(key) ?? []).filter((read) => read.id !== id);
    const earlier = byKey.get(key)?.find((read) => read.id === id)?.enclosing ?? [];
    const recent = [...enclosing, ...earlier.filter((one) => !isSame(one, around))];
    const latest = { digests, derived, enclosing: recent.slice(0, MAX_READS), id };
    byKey.delete(key);
    byKey.set(key, [latest, ...others].slice(0, MAX_READS));
    if (byKey.size > MAX_KEYS) byKey.delete(byKey.keys().next().value!);
  }

  /** Calls that have no client share the memory of the codec. */
  #readsOf(call: CodecCall | undefined): Map<string, readonly Returned[]> {
    const owner = call?.connection ?? this;
    if (!this.#byClient.has(owner)) this.#byClient.set(owner, new Map());
    return this.#byClient.get(owner)!;
  }

  /** The parts of `input` that a read has returned. */
  #recognize(input: unknown, call: CodecCall | undefined): Recognized {
    if (!this.#hasRemembered) return { paths: [], derived: [], enclosing: [] };
    const reads = this.#readsOf(call).get(keyOf(call)) ?? [];
    const paths: Path[] = [];
    const derived = new Set<readonly Path[]>();
    const enclosing = new Set(reads.flatMap((read) => read.enclosing));
    const visit = (part: unknown, path: Path, parent: Omit<Returned, "id"> | undefined): void => {
      const has = (digests: Digests, at: Path): boolean =>
        digests.get(placeOf(at))?.has(digestOf(part)) === true;
      const isInParent = parent !== undefined && has(parent.digests, path.slice(-1));
      const read = isInParent ? parent : reads.find(({ digests }) => has(digests, path));
      if (read !== undefined) {
        paths.push(path);
        derived.add(read.derived);
        for (const digests of read.enclosing) enclosing.add(digests);
        return;
      }
      for (const [name, child] of childrenOf(part))
        visit(child, [...path, name], this.#byParent.get(part as object));
    };
    visit(input, [], undefined);
    return { paths, derived: [...derived].flat(), enclosing: [...enclosing] };
  }
}

/** The schema's output, except that the parts which a read has returned stay as they are. */
function outputOf(
  schema: StandardSchema,
  input: unknown,
  { paths, derived, enclosing }: Recognized,
): unknown {
  if (paths[0]!.length === 0) return input;
  const problem = `${pathText(paths[0]!)} has been read, and is already transformed`;
  const trial = revalidate(schema, input, paths);
  if (trial.type === "incomplete") throw new Error(`${problem}: ${REMEDY}`);
  if (trial.type === "invalid") throw errorOf(trial.issues);
  const result = trial.value;
  const isUnchanged = (path: Path): boolean => isSame(partAt(result, path), partAt(input, path));
  // A derived part would be computed from what was transformed twice.
  if (!paths.every(isUnchanged) && !derived.every(isUnchanged))
    throw new Error(`${problem}: ${REMEDY}`);
  const output = withFinal(result, input, paths);
  function wasRead(path: Path): boolean {
    const known = enclosing.flatMap((digests) => digests.get(placeOf(path)) ?? []);
    if (known.length === 0) return false;
    const digest = digestOf(partAt(output, path));
    return known.some((digests) => digests.has(digest));
  }
  if (rulesHold(schema, { input: trial.input, result, output, final: new PathSet(paths), wasRead }))
    return output;
  // Any input that gives this output proves it valid. For a change of unit, one can be computed.
  const unscaled = paths.map((path) => {
    const [given, made, wanted] = [trial.input, result, output].map((one) => partAt(one, path));
    const isScaled = typeof given === "number" && made !== wanted;
    return [path, isScaled ? Number(wanted) / (Number(made) / given) : given] as const;
  });
  if (produces(schema, withParts(trial.input, unscaled), output)) return output;
  throw new Error(`a rule of the schema fails or cannot be checked. ${problem}: ${REMEDY}`);
}

const keyOf = (call: CodecCall | undefined): string =>
  call === undefined ? "" : keyFromBytes(call.key);

function add(digests: Digests, place: string, digest: string): void {
  digests.set(place, (digests.get(place) ?? new Set<string>()).add(digest));
}

/** An item may have moved within its array. */
const placeOf = (path: Path): string =>
  JSON.stringify(typeof path.at(-1) === "number" ? [...path.slice(0, -1), -1] : path);

const digestOf = (part: unknown): string => shortened(JSON.stringify(pack(part)));

const shortened = (text: string): string =>
  text.length <= MAX_DIGEST ? text : createHash("sha256").update(text).digest("base64");
