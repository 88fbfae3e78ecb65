/**
 * The fields that reads have kept although `output` would remove or replace them
 * (`removed-fields.ts`). `putOutput` keeps such a field at the key that was read, and with the same
 * content at any key, because a backfill or a move would otherwise lose it. Other fields that
 * `output` does not know may be secrets, and are removed.
 */
import { createHash } from "node:crypto";
import { pack } from "../built-ins.ts";
import { differences, fieldAt, type Path, shapeOf } from "../fields.ts";
import { withFinal } from "./revalidation.ts";
import type { StandardSchema } from "../schema.ts";

/** Only the keys of a record can be so many. The least recently read path is forgotten. */
const MAX_SHAPES = 100_000;
/** A further field is kept in every value, because forgetting it could lose it. */
const MAX_DIGESTS = 200_000;

const BY_OUTPUT = new WeakMap<StandardSchema, UndecidedFields>();

export class UndecidedFields {
  /**
   * Whether all reads of a path are in `#digests`. Paths have no indexes, because an item may have
   * moved within its list since the read.
   */
  readonly #shapes = new Map<string, boolean>();
  readonly #digests = new Set<string>();

  static of(output: StandardSchema): UndecidedFields {
    if (!BY_OUTPUT.has(output)) BY_OUTPUT.set(output, new UndecidedFields());
    return BY_OUTPUT.get(output)!;
  }

  add(key: Uint8Array, value: unknown, path: Path): void {
    const shape = shapeOf(path);
    const isListed = this.#digests.size < MAX_DIGESTS;
    if (isListed) for (const digest of digestsOf(key, value, path)) this.#digests.add(digest);
    this.#shapes.delete(shape);
    this.#shapes.set(shape, isListed);
    if (this.#shapes.size > MAX_SHAPES) this.#shapes.delete(this.#shapes.keys().next().value!);
  }

  has(key: Uint8Array, value: unknown, path: Path): boolean {
    const isListed = this.#shapes.get(shapeOf(path));
    if (isListed === undefined) return false;
    return !isListed || digestsOf(key, value, path).some((digest) => this.#digests.has(digest));
  }

  /** Adds the undecided fields of `given` to what `output` has made of it. */
  restore(key: Uint8Array, given: unknown, checked: unknown): unknown {
    if (this.#shapes.size === 0) return checked;
    const lost = differences(given, checked).filter(
      (path) => fieldAt(given, path) !== undefined && this.has(key, given, path),
    );
    return withFinal(checked, given, lost);
  }
}

/** One for the path at this key, and one for the path with this content. */
function digestsOf(key: Uint8Array, whole: unknown, path: Path): readonly string[] {
  const { value, types } = pack(fieldAt(whole, path));
  return [key, JSON.stringify({ value, types })].map((part, i) =>
    createHash("sha256")
      .update(`${i}${shapeOf(path)}`)
      .update(part)
      .digest("binary"),
  );
}
