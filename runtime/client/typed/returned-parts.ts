/**
 * Remembers the transformed parts that reads have returned, so that a write which passes one back
 * does not transform it again. A part is recognized in the object that was returned, and in a copy
 * if it is written to the same key at the same path.
 */
import { createHash } from "node:crypto";
import { pack } from "./built-ins.ts";
import { childrenOf, partAt, type Path } from "./parts.ts";

/** The most recently read keys, and for each the most recent different values. */
const MAX_KEYS = 10_000;
const MAX_READS = 4;
const MAX_DIGEST = 64;

/** Digests of parts, by their place. */
type Digests = Map<string, Set<string>>;

interface Read {
  readonly digests: Digests;
  readonly derived: readonly Path[];
  /** Equal for reads that have returned the same parts. */
  readonly id: string;
}

export interface Recognized {
  readonly paths: readonly Path[];
  /** The derived parts of the values that they are from. */
  readonly derived: readonly Path[];
}

export class ReturnedParts {
  readonly #byKey = new Map<string, readonly Read[]>();
  readonly #byParent = new WeakMap<object, Omit<Read, "id">>();

  remember(key: string, value: unknown, paths: readonly Path[], derived: readonly Path[]): void {
    if (paths.length === 0) return;
    const digests: Digests = new Map();
    let all = "";
    for (const path of paths) {
      const digest = digestOf(partAt(value, path));
      add(digests, placeOf(path), digest);
      all += digest;
      const parent = path.length === 0 ? undefined : partAt(value, path.slice(0, -1));
      if (typeof parent !== "object" || parent === null) continue;
      const known = this.#byParent.get(parent) ?? { digests: new Map(), derived };
      add(known.digests, placeOf(path.slice(-1)), digest);
      this.#byParent.set(parent, known);
    }
    const id = shortened(all);
    const others = (this.#byKey.get(key) ?? []).filter((read) => read.id !== id);
    this.#byKey.delete(key);
    this.#byKey.set(key, [{ digests, derived, id }, ...others].slice(0, MAX_READS));
    if (this.#byKey.size > MAX_KEYS) this.#byKey.delete(this.#byKey.keys().next().value!);
  }

  /** The parts of `input` that a read has returned. */
  recognize(key: string, input: unknown): Recognized {
    if (this.#byKey.size === 0) return { paths: [], derived: [] };
    const reads = this.#byKey.get(key) ?? [];
    const paths: Path[] = [];
    const derived = new Set<readonly Path[]>();
    const visit = (part: unknown, path: Path, parent: Omit<Read, "id"> | undefined): void => {
      const has = (digests: Digests, at: Path): boolean =>
        digests.get(placeOf(at))?.has(digestOf(part)) === true;
      const isInParent = parent !== undefined && has(parent.digests, path.slice(-1));
      const read = isInParent ? parent : reads.find(({ digests }) => has(digests, path));
      if (read !== undefined) {
        paths.push(path);
        derived.add(read.derived);
        return;
      }
      for (const [name, child] of childrenOf(part))
        visit(child, [...path, name], this.#byParent.get(part as object));
    };
    visit(input, [], undefined);
    return { paths, derived: [...derived].flat() };
  }
}

function add(digests: Digests, place: string, digest: string): void {
  digests.set(place, (digests.get(place) ?? new Set<string>()).add(digest));
}

/** An item may have moved within its array. */
const placeOf = (path: Path): string =>
  JSON.stringify(typeof path.at(-1) === "number" ? [...path.slice(0, -1), -1] : path);

const digestOf = (part: unknown): string => shortened(JSON.stringify(pack(part)));

const shortened = (text: string): string =>
  text.length <= MAX_DIGEST ? text : createHash("sha256").update(text).digest("base64");
