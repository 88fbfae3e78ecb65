/**
 * The paths of the fields that reads have kept although `output` would remove or replace them
 * (`removed-fields.ts`). `putOutput` keeps such a field while its caller passes it, because a
 * backfill would otherwise lose it. Other fields that `output` does not know may be secrets, and
 * are removed.
 */
import { differences, fieldAt, type Path, shapeOf } from "./fields.ts";
import { withFinal } from "./revalidation.ts";
import type { StandardSchema } from "./schema.ts";

/** Only the keys of a record can be so many. The least recently read path is forgotten. */
const MAX_SHAPES = 100_000;

const BY_OUTPUT = new WeakMap<StandardSchema, UndecidedFields>();

export class UndecidedFields {
  /** Without indexes, because an item may have moved within its list since the read. */
  readonly #shapes = new Set<string>();

  static of(output: StandardSchema): UndecidedFields {
    if (!BY_OUTPUT.has(output)) BY_OUTPUT.set(output, new UndecidedFields());
    return BY_OUTPUT.get(output)!;
  }

  add(path: Path): void {
    const shape = shapeOf(path);
    this.#shapes.delete(shape);
    this.#shapes.add(shape);
    if (this.#shapes.size > MAX_SHAPES) this.#shapes.delete(this.#shapes.values().next().value!);
  }

  among(paths: readonly Path[]): readonly Path[] {
    return paths.filter((path) => this.#shapes.has(shapeOf(path)));
  }

  /** Adds the undecided fields of `given` to what `output` has made of it. */
  restore(given: unknown, checked: unknown): unknown {
    if (this.#shapes.size === 0) return checked;
    const lost = differences(given, checked).filter((path) => fieldAt(given, path) !== undefined);
    return withFinal(checked, given, this.among(lost));
  }
}
