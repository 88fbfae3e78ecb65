/** Calls the function of an index, and packs the elements of each entry that it returns. */
import { isAbsent, listOf, misuse } from "../core/arguments.ts";
import { TupleFormat } from "../typed/tuple.ts";
import type { KeyTypes } from "./types.ts";

type Select = (value: unknown, key: readonly unknown[]) => unknown;

/** Computes the elements of a record's index entries, with one method for each `IndexKind`. */
export class IndexElements {
  readonly #types: KeyTypes;
  readonly #format: TupleFormat;
  readonly #select: Select;

  constructor(types: KeyTypes, select: Select) {
    this.#types = types;
    this.#format = new TupleFormat([], types);
    this.#select = select.bind(undefined);
  }

  ofEach(value: unknown, key: readonly unknown[]): readonly string[] {
    const result = this.#select(value, key);
    if (isAbsent(result)) return [];
    return listOf("its result", result as unknown[]).map((elements) => {
      if (!Array.isArray(elements) || elements.length !== this.#types.length)
        misuse("each item of its result", `an array [${this.#types.join(", ")}]`, elements);
      return this.#format.packKey(elements);
    });
  }

  of(value: unknown, key: readonly unknown[]): readonly string[] {
    const result = this.#select(value, key);
    if (isAbsent(result)) return [];
    const types = this.#types;
    if (Array.isArray(result) && (result.length !== types.length || result.some(Array.isArray))) {
      const expected = `one array [${types.join(", ")}] (for several entries, declare \`ofEach\`)`;
      misuse("its result", expected, result);
    }
    return [this.#format.packKey(result)];
  }
}
