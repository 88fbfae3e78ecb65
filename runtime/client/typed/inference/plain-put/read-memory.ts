/**
 * Remembers the transformed fields that reads have returned, and recognizes them in the value of a
 * plain `put`. Most reads are never put back, so a read keeps only one string of digests, and
 * shares its paths with the other reads that have the same ones.
 */
import { createHash } from "node:crypto";
import { keyFromBytes } from "../../../../../engine/base/bytes.ts";
import { simulatedHost } from "../../../override.ts";
import { isPackable, pack } from "../../built-ins.ts";
import type { CodecCall } from "../../codec-call.ts";
import type { FinalFields } from "../../envelope.ts";
import { childrenOf, differences, fieldAt, type Path, PathSet } from "../../fields.ts";
import type { StandardSchema } from "../../schema.ts";
import { replacedAmong } from "../stored-output.ts";
import { parentsThatNeedInput } from "./enclosing-rules.ts";
import { transformsIn } from "./moved-fields.ts";
import { KnownInputs } from "./possible-inputs.ts";

/** The most recently read keys, and for each the most recent different values. */
const MAX_KEYS = 10_000;
const MAX_READS = 4;
const MAX_DIGEST = 64;
const MAX_LAYOUTS = 256;
/** No key of a subspace is empty. */
const ANY_KEY = "";

/** What reads with the same final fields share. */
interface Layout extends FinalFields {
  /** The enclosing fields whose rules cannot be applied again. */
  readonly enclosing: readonly Path[];
  /** The `origins` of the latest read. They differ only between the options of a union. */
  origins: RememberedRead["origins"];
}

interface RememberedRead {
  readonly layout: Layout;
  /** One line for each transformed field. */
  readonly digests: string;
  /** For each transformed field, the schemas that may have made it. */
  readonly origins: readonly (readonly object[])[];
  /** For each recent read with these digests, one line with the id of each enclosing field. */
  readonly enclosing: readonly string[];
}

/** An object or array that a read has returned, and the indexes of its transformed fields. */
interface Parent {
  readonly read: RememberedRead;
  readonly indexes: number[];
}

export interface Recognized {
  /** The fields that a read has returned. */
  readonly paths: readonly Path[];
  /** The derived fields and the times of those reads. */
  readonly derived: readonly Path[];
  readonly times: readonly Path[];
  /** The schemas with which a field of this value was read. */
  readonly originsOf: (field: unknown) => readonly object[];
  /** Whether a read has returned exactly this enclosing field of `value`. */
  readonly wasRead: (value: unknown, path: Path) => boolean;
  /** The input from which the schema has made this field of `value`, if it is known. */
  readonly inputOf: (value: unknown, path: Path) => unknown;
}

interface Memory {
  readonly byKey: Map<string, readonly RememberedRead[]>;
  readonly inputs: KnownInputs;
}

export class ReadMemory {
  readonly #schema: StandardSchema;
  readonly #codec: object;
  readonly #byProcess = new WeakMap<object, Memory>();
  readonly #parents = new WeakMap<object, Parent>();
  readonly #layouts = new Map<string, Layout>();

  constructor(schema: StandardSchema, codec: object) {
    this.#schema = schema;
    this.#codec = codec;
  }

  /** Remembers that a read has made `value` of `stored`. */
  addRead(stored: unknown, value: unknown, fields: FinalFields, call: CodecCall | undefined): void {
    if (fields.transformed.length === 0) return;
    const layout = this.#layoutOf(fields);
    const paths = layout.transformed;
    const enclosing = layout.enclosing.filter((path) => isPackable(fieldAt(value, path)));
    if (enclosing.length > 0) this.addInputs(stored, value);
    const origins = paths.map(transformsIn(this.#schema, value));
    if (!origins.every((nodes, i) => isSameList(nodes, layout.origins[i])))
      layout.origins = origins;
    const read: RememberedRead = {
      layout,
      digests: paths.map((path) => digestOf(fieldAt(value, path))).join("\n"),
      origins: layout.origins,
      enclosing: enclosing.length === 0 ? [] : [enclosing.map((at) => idOf(value, at)).join("\n")],
    };
    paths.forEach((path, index) => {
      const parent = path.length === 0 ? undefined : fieldAt(value, path.slice(0, -1));
      if (typeof parent !== "object" || parent === null) return;
      const known = this.#parents.get(parent);
      if (known?.read === read) known.indexes.push(index);
      else this.#parents.set(parent, { read, indexes: [index] });
    });
    for (const key of this.#keysOf(call)) addToKey(this.#memory(), key, read);
  }

  /** Remembers the inputs of those transformed fields whose enclosing rules may need them. */
  addInputs(input: unknown, output: unknown): void {
    const replaced = replacedAmong(differences(input, output), input, output);
    const enclosing = new PathSet(parentsThatNeedInput(this.#schema, replaced));
    for (const path of replaced.filter((one) => enclosing.indexOf(one) !== undefined))
      this.#memory().inputs.add(idOf(output, path), fieldAt(input, path));
  }

  /** Returns undefined if no read has returned a field of `input`. */
  recognize(input: unknown, call: CodecCall | undefined): Recognized | undefined {
    if (this.#layouts.size === 0) return undefined;
    const { byKey, inputs } = this.#memory();
    const ofKey = this.#keysOf(call).flatMap((key) => byKey.get(key) ?? []);
    const { paths, sources } = this.#find(input, ofKey);
    if (paths.length === 0) return undefined;
    const reads = [...new Set([...ofKey, ...sources])];
    const enclosing = new Set(reads.flatMap((read) => read.enclosing).flatMap(linesOf));
    const origins = grouped(
      reads.flatMap((read) =>
        linesOf(read.digests).flatMap((digest, i) =>
          read.origins[i]!.map((node) => [digest, node] as const),
        ),
      ),
    );
    const layouts = [...new Set(sources.map(({ layout }) => layout))];
    return {
      paths,
      derived: layouts.flatMap(({ derived }) => derived),
      times: layouts.flatMap(({ times }) => times),
      originsOf: (field) => [...(origins.get(digestOf(field)) ?? [])],
      wasRead: (value, path) => enclosing.size > 0 && enclosing.has(idOf(value, path)),
      inputOf: (value, path) => inputs.get(idOf(value, path)),
    };
  }

  /** Finds the fields that are still in a returned object, or that equal one read from this key. */
  #find(
    input: unknown,
    ofKey: readonly RememberedRead[],
  ): { paths: Path[]; sources: RememberedRead[] } {
    const lines = new Map<RememberedRead, readonly string[]>();
    /** Groups digests by the place of their field, from the element `start` of its path. */
    function byPlace(read: RememberedRead, indexes: Iterable<number>, start: number) {
      if (!lines.has(read)) lines.set(read, linesOf(read.digests));
      const entryAt = (i: number) =>
        [placeOf(read.layout.transformed[i]!.slice(start)), lines.get(read)![i]!] as const;
      return { read, start, digests: grouped(Array.from(indexes, entryAt)) };
    }
    const inKey = ofKey.map((read) => byPlace(read, read.layout.transformed.keys(), 0));
    const found = { paths: [] as Path[], sources: [] as RememberedRead[] };
    const visit = (field: unknown, path: Path, candidates: typeof inKey): void => {
      const source = candidates.find(
        ({ digests, start }) =>
          digests.get(placeOf(path.slice(start)))?.has(digestOf(field)) === true,
      );
      if (source !== undefined) {
        found.paths.push(path);
        found.sources.push(source.read);
        return;
      }
      const parent = this.#parents.get(field as object);
      const next =
        parent === undefined ? inKey : [byPlace(parent.read, parent.indexes, -1), ...inKey];
      for (const [name, child] of childrenOf(field)) visit(child, [...path, name], next);
    };
    visit(input, [], inKey);
    return found;
  }

  #layoutOf({ transformed, derived, times }: FinalFields): Layout {
    const id = shortened(JSON.stringify([transformed, derived, times]));
    if (!this.#layouts.has(id)) {
      if (this.#layouts.size === MAX_LAYOUTS) this.#layouts.clear();
      const enclosing = parentsThatNeedInput(this.#schema, transformed);
      this.#layouts.set(id, { transformed, derived, times, enclosing, origins: [] });
    }
    return this.#layouts.get(id)!;
  }

  /**
   * All clients of a process share one memory. A simulated process has its own, so that a run does
   * not depend on earlier runs.
   */
  #memory(): Memory {
    const owner = simulatedHost()?.ports ?? this;
    if (!this.#byProcess.has(owner))
      this.#byProcess.set(owner, { byKey: new Map(), inputs: new KnownInputs() });
    return this.#byProcess.get(owner)!;
  }

  /** In release 0.6.0, all keys of a wrapped codec counted as one. */
  #keysOf(call: CodecCall | undefined): readonly string[] {
    if (call === undefined) return [ANY_KEY];
    const key = keyFromBytes(call.key);
    return call.codec === this.#codec ? [key] : [key, ANY_KEY];
  }
}

function addToKey({ byKey }: Memory, key: string, read: RememberedRead): void {
  const reads = byKey.get(key) ?? [];
  const same = reads.find(({ digests }) => digests === read.digests);
  const enclosing =
    same && [...new Set([...read.enclosing, ...same.enclosing])].slice(0, MAX_READS);
  const latest = enclosing === undefined ? read : { ...read, enclosing };
  byKey.delete(key);
  byKey.set(key, [latest, ...reads.filter((one) => one !== same)].slice(0, MAX_READS));
  if (byKey.size > MAX_KEYS) byKey.delete(byKey.keys().next().value!);
}

function grouped<Value>(entries: readonly (readonly [string, Value])[]): Map<string, Set<Value>> {
  const sets = new Map<string, Set<Value>>();
  for (const [key, value] of entries) sets.set(key, (sets.get(key) ?? new Set<Value>()).add(value));
  return sets;
}

const isSameList = (a: readonly object[], b: readonly object[] | undefined): boolean =>
  a.length === b?.length && a.every((item, i) => item === b[i]);

const linesOf = (text: string): readonly string[] => text.split("\n");

const idOf = (value: unknown, path: Path): string =>
  shortened(placeOf(path) + digestOf(fieldAt(value, path)));

/** An item may have moved within its array. */
const placeOf = (path: Path): string =>
  JSON.stringify(typeof path.at(-1) === "number" ? [...path.slice(0, -1), -1] : path);

function digestOf(field: unknown): string {
  const { value, types } = pack(field);
  return shortened(JSON.stringify(value) + (types.length === 0 ? "" : JSON.stringify(types)));
}

const shortened = (text: string): string =>
  text.length <= MAX_DIGEST ? text : createHash("sha256").update(text).digest("base64");
