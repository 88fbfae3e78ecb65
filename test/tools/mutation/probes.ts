/** What instrumented code calls: turns bugs on, and records what they do in one run. */

/** The global that holds the `Probes`. */
export const PROBES = "rutileMutationProbes";

/** A loop is endless if its mutant acts this much more often than it would have without it. */
const ENDLESS_FACTOR = 100;
const ENDLESS_HITS = 1_000_000;
/** Assumed while the run without mutants has not been made. */
const USUAL_HITS = 100_000;

/** Mutants and planted bugs are known by their index. */
export class Probes {
  /** How often each has changed a value, or would have. */
  readonly hits: Float64Array;
  /** Those that are on and have changed a value, in the order in which they first did. */
  readonly changed: number[] = [];
  /** Those that have changed the result of their whole condition, or `&&` or `||`. */
  readonly decided: Set<number> = new Set();
  endless: number | undefined;
  /** The hits that each may have; 0 if it is off. */
  readonly #limits: Float64Array;
  readonly #isPending: Uint8Array;

  /** `usual` has the hits of the same run with none on. */
  constructor(count: number, on: readonly number[], usual: ArrayLike<number> = []) {
    this.hits = new Float64Array(count);
    this.#limits = new Float64Array(count);
    this.#isPending = new Uint8Array(count);
    for (const i of on) this.#limits[i] = ENDLESS_HITS + ENDLESS_FACTOR * (usual[i] ?? USUAL_HITS);
  }

  isOn(index: number): boolean {
    const hits = (this.hits[index]! += 1);
    if (this.#limits[index] === 0) return false;
    if (hits === 1) this.changed.push(index);
    if (hits <= this.#limits[index]!) return true;
    this.endless ??= index;
    throw new Error("an endless loop");
  }

  part(index: number, removedAs: boolean, value: unknown): unknown {
    if (Boolean(value) === removedAs || !this.isOn(index)) return value;
    this.#isPending[index] = 1;
    return removedAs;
  }

  /** A changed term decides unless another term gives the chain its old result. */
  whole(index: number, removedAs: boolean, value: unknown): unknown {
    if (this.#isPending[index] === 1 && Boolean(value) === removedAs) this.decided.add(index);
    this.#isPending[index] = 0;
    return value;
  }
}
