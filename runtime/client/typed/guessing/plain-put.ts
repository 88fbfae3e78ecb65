/**
 * A plain `put` does not say whether its value is an input or an output. That matters only if the
 * schema does not reproduce its output. For such schemas this file keeps what programs of release
 * 0.6.0 rely on: a transformed field that a read has returned is not transformed again. It is
 * recognized in the object that was returned, and in a copy that the same client writes to the same
 * key at the same path. Through a wrapped codec, a copy of a recent read may have any key.
 *
 * That is a guess. Add no rules to it: `putInput` and `putOutput` need none.
 */
import { createHash } from "node:crypto";
import { keyFromBytes } from "../../../../engine/base/bytes.ts";
import { keyText } from "../../../../engine/client/bytes.ts";
import { isPackable, pack } from "../built-ins.ts";
import type { CodecCall } from "../codec-call.ts";
import { withDefaultsTransformed } from "./defaults.ts";
import { rulesHold, uncheckableAround } from "./enclosing-rules.ts";
import { addsNoStep, isOutputOf, transformsIn } from "./moved-fields.ts";
import {
  childrenOf,
  differences,
  isSame,
  fieldAt,
  type Path,
  PathSet,
  pathText,
} from "../fields.ts";
import { KnownInputs, possibleInputs } from "./possible-inputs.ts";
import { revalidate, withFinal } from "../revalidation.ts";
import { errorOf, reproduces, type StandardSchema } from "../schema.ts";
import { type Read, replacedAmong, type Write, writeOf } from "../stored-output.ts";

const REMEDY = "pass the input to putInput(), or a value that was read to putOutput()";

/** The most recently read keys, and for each the most recent different values. */
const MAX_KEYS = 10_000;
const MAX_READS = 4;
const MAX_DIGEST = 64;
/** No key of a subspace is empty. */
const ANY_KEY = "";

/** Digests of fields, by their place. */
type Digests = Map<string, Set<string>>;

interface Returned {
  readonly digests: Digests;
  /** The same digests, by the schema of their field. */
  readonly origins: ReadonlyMap<object, ReadonlySet<string>>;
  readonly derived: readonly Path[];
  readonly times: readonly Path[];
  /** Digests of the enclosing fields whose rules cannot be applied again, for each recent read. */
  readonly enclosing: readonly Digests[];
  /** Equal for reads that have returned the same fields. */
  readonly id: string;
}

interface Recognized {
  readonly paths: readonly Path[];
  readonly origins: readonly Returned["origins"][];
  /** The derived fields of the values that they are from. */
  readonly derived: readonly Path[];
  readonly times: readonly Path[];
  readonly enclosing: readonly Digests[];
}

interface Memory {
  readonly byKey: Map<string, readonly Returned[]>;
  readonly inputs: KnownInputs;
}

const newMemory = (): Memory => ({ byKey: new Map(), inputs: new KnownInputs() });

export class PlainPut {
  readonly #schema: StandardSchema;
  readonly #codec: object;
  readonly #byClient = new WeakMap<object, Memory>();
  /** For calls whose client is unknown, such as those through a program's wrapper. */
  readonly #ofUnknownClient = newMemory();
  readonly #ofAllClients = newMemory();
  readonly #byParent = new WeakMap<object, Omit<Returned, "id">>();
  #hasRemembered = false;
  #hasWarned = false;

  constructor(schema: StandardSchema, codec: object) {
    this.#codec = codec;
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
            output: outputOf(this.#schema, input, known, this.#memoriesToRead(call)),
            hasInput: true,
            isReproduced: false,
            kept,
          };
    if (!write.isReproduced) this.#rememberInputs(input, write.output, call);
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

  remember(read: Read, call: CodecCall | undefined): void {
    const { stored, output: value, times, mayBeReproduced } = read;
    const { transformed: paths, derived } = withDefaultsTransformed(this.#schema, read);
    if (paths.length === 0 || (mayBeReproduced && reproduces(this.#schema, value))) return;
    this.#hasRemembered = true;
    const digests: Digests = new Map();
    const around: Digests = new Map();
    for (const path of uncheckableAround(this.#schema, paths)) {
      const field = fieldAt(value, path);
      if (isPackable(field)) add(around, placeOf(path), digestOf(field));
    }
    const enclosing = around.size === 0 ? [] : [around];
    if (around.size > 0) this.#rememberInputs(stored, value, call);
    const origins = new Map<object, Set<string>>();
    const transformsAt = transformsIn(this.#schema, value);
    let all = "";
    for (const path of paths) {
      const digest = digestOf(fieldAt(value, path));
      add(digests, placeOf(path), digest);
      for (const node of transformsAt(path)) add(origins, node, digest);
      all += digest;
      const parent = path.length === 0 ? undefined : fieldAt(value, path.slice(0, -1));
      if (typeof parent !== "object" || parent === null) continue;
      const known = this.#byParent.get(parent) ?? {
        digests: new Map(),
        origins,
        derived,
        times,
        enclosing,
      };
      add(known.digests, placeOf(path.slice(-1)), digest);
      this.#byParent.set(parent, known);
    }
    const returned = { digests, origins, derived, times, enclosing, id: shortened(all) };
    for (const memory of this.#memoriesToWrite(call))
      for (const key of this.#keysOf(call)) addRead(memory, key, returned);
  }

  /** Only of the fields whose enclosing rules may need their input. */
  #rememberInputs(input: unknown, output: unknown, call: CodecCall | undefined): void {
    const replaced = replacedAmong(differences(input, output), input, output);
    const around = new PathSet(uncheckableAround(this.#schema, replaced));
    for (const path of replaced.filter((one) => around.indexOf(one) !== undefined))
      for (const { inputs } of this.#memoriesToWrite(call))
        inputs.add(idOf(output, path), fieldAt(input, path));
  }

  #memoryOf(call: CodecCall | undefined): Memory {
    const owner = call?.connection;
    if (owner === undefined) return this.#ofUnknownClient;
    if (!this.#byClient.has(owner)) this.#byClient.set(owner, newMemory());
    return this.#byClient.get(owner)!;
  }

  #memoriesToWrite(call: CodecCall | undefined): readonly Memory[] {
    return [this.#memoryOf(call), this.#ofAllClients];
  }

  /** An unknown client may be any client. */
  #memoriesToRead(call: CodecCall | undefined): readonly Memory[] {
    return call?.connection === undefined
      ? [this.#ofAllClients]
      : [this.#memoryOf(call), this.#ofUnknownClient];
  }

  /** In release 0.6.0, all keys of a wrapped codec counted as one. */
  #keysOf(call: CodecCall | undefined): readonly string[] {
    if (call === undefined) return [ANY_KEY];
    const key = keyFromBytes(call.key);
    return call.codec === this.#codec ? [key] : [key, ANY_KEY];
  }

  /** The fields of `input` that a read has returned. */
  #recognize(input: unknown, call: CodecCall | undefined): Recognized {
    if (!this.#hasRemembered)
      return { paths: [], origins: [], derived: [], times: [], enclosing: [] };
    const reads = this.#memoriesToRead(call).flatMap(({ byKey }) =>
      this.#keysOf(call).flatMap((key) => byKey.get(key) ?? []),
    );
    const paths: Path[] = [];
    const derived = new Set<readonly Path[]>();
    const times = new Set<readonly Path[]>();
    const enclosing = new Set(reads.flatMap((read) => read.enclosing));
    const origins = new Set(reads.map((read) => read.origins));
    const visit = (field: unknown, path: Path, parent: Omit<Returned, "id"> | undefined): void => {
      const has = (digests: Digests, at: Path): boolean =>
        digests.get(placeOf(at))?.has(digestOf(field)) === true;
      const isInParent = parent !== undefined && has(parent.digests, path.slice(-1));
      const read = isInParent ? parent : reads.find(({ digests }) => has(digests, path));
      if (read !== undefined) {
        paths.push(path);
        origins.add(read.origins);
        derived.add(read.derived);
        times.add(read.times);
        for (const digests of read.enclosing) enclosing.add(digests);
        return;
      }
      for (const [name, child] of childrenOf(field))
        visit(child, [...path, name], this.#byParent.get(field as object));
    };
    visit(input, [], undefined);
    return {
      paths,
      origins: [...origins],
      derived: [...derived].flat(),
      times: [...times].flat(),
      enclosing: [...enclosing],
    };
  }
}

function addRead({ byKey }: Memory, key: string, read: Returned): void {
  const others = (byKey.get(key) ?? []).filter(({ id }) => id !== read.id);
  const earlier = byKey.get(key)?.find(({ id }) => id === read.id)?.enclosing ?? [];
  const recent = [...read.enclosing, ...earlier.filter((one) => !isSame(one, read.enclosing[0]))];
  const latest = earlier.length === 0 ? read : { ...read, enclosing: recent.slice(0, MAX_READS) };
  byKey.delete(key);
  byKey.set(key, [latest, ...others].slice(0, MAX_READS));
  if (byKey.size > MAX_KEYS) byKey.delete(byKey.keys().next().value!);
}

/** The schema's output, except that the fields which a read has returned stay as they are. */
function outputOf(
  schema: StandardSchema,
  input: unknown,
  { paths, origins, derived, times, enclosing }: Recognized,
  memories: readonly Memory[],
): unknown {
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
  function wasRead(path: Path): boolean {
    const known = enclosing.flatMap((digests) => digests.get(placeOf(path)) ?? []);
    if (known.length === 0) return false;
    const digest = digestOf(fieldAt(withGivenTimes, path));
    return known.some((digests) => digests.has(digest));
  }
  const values = { input: trial.input, result, output };
  const knownInput = (path: Path): unknown =>
    memories.map(({ inputs }) => inputs.get(idOf(output, path))).find((one) => one !== undefined);
  let possible: readonly unknown[] | undefined;
  const candidates = (): readonly unknown[] =>
    (possible ??= possibleInputs(values, paths, knownInput));
  const transformsAt = transformsIn(schema, output);
  const originsByDigest = new Map<string, Set<object>>();
  for (const [origin, digests] of origins.flatMap((one) => [...one]))
    for (const digest of digests) add(originsByDigest, digest, origin);
  function fitsItsField(path: Path): boolean {
    const [nodes, field] = [transformsAt(path), fieldAt(output, path)];
    const from = [...(originsByDigest.get(digestOf(field)) ?? [])];
    if (from.some((origin) => nodes.some((node) => addsNoStep(node, origin)))) return true;
    const inputsAt = (): unknown[] => candidates().map((one) => fieldAt(one, path));
    return nodes.every((node) => isOutputOf(node, field, inputsAt(), from));
  }
  const isValid = rulesHold(schema, {
    ...values,
    final: new PathSet(paths),
    times: new PathSet(times),
    wasRead,
    possibleInputs: candidates,
  });
  if (isValid && paths.every(fitsItsField)) return output;
  throw new Error(`a rule of the schema fails or cannot be checked. ${problem}: ${REMEDY}`);
}

const idOf = (output: unknown, path: Path): string =>
  shortened(placeOf(path) + digestOf(fieldAt(output, path)));

function add<Key, Value>(sets: Map<Key, Set<Value>>, key: Key, value: Value): void {
  sets.set(key, (sets.get(key) ?? new Set<Value>()).add(value));
}

/** An item may have moved within its array. */
const placeOf = (path: Path): string =>
  JSON.stringify(typeof path.at(-1) === "number" ? [...path.slice(0, -1), -1] : path);

const digestOf = (field: unknown): string => shortened(JSON.stringify(pack(field)));

const shortened = (text: string): string =>
  text.length <= MAX_DIGEST ? text : createHash("sha256").update(text).digest("base64");
