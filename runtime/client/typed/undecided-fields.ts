/**
 * The names of the fields that reads have kept although `output` would remove or replace them
 * (`removed-fields.ts`). `putOutput` keeps such a field while its caller passes it, because a
 * backfill would otherwise lose it. Other fields that `output` does not know may be secrets, and
 * are removed.
 */
import { differences, fieldAt, type Path, shapeOf } from "./fields.ts";
import { withFinal } from "./revalidation.ts";
import type { StandardSchema } from "./schema.ts";

/** Only the keys of a record can be so many. The least recently read name is forgotten. */
const MAX_NAMES = 100_000;

const BY_OUTPUT = new WeakMap<StandardSchema, UndecidedFields>();

export class UndecidedFields {
  readonly #names = new Set<string>();

  static of(output: StandardSchema): UndecidedFields {
    if (!BY_OUTPUT.has(output)) BY_OUTPUT.set(output, new UndecidedFields());
    return BY_OUTPUT.get(output)!;
  }

  add(path: Path): void {
    const name = nameOf(path);
    this.#names.delete(name);
    this.#names.add(name);
    if (this.#names.size > MAX_NAMES) this.#names.delete(this.#names.values().next().value!);
  }

  among(paths: readonly Path[]): readonly Path[] {
    return paths.filter((path) => this.#names.has(nameOf(path)));
  }

  /** Adds the undecided fields of `given` to what `output` has made of it. */
  restore(given: unknown, checked: unknown): unknown {
    if (this.#names.size === 0) return checked;
    const lost = differences(given, checked).filter((path) => fieldAt(given, path) !== undefined);
    return withFinal(checked, given, this.among(lost));
  }
}

/** The object with the field may have moved since the read, for example within a list. */
const nameOf = (path: Path): string => shapeOf(path.slice(-1));
