/** Calls the function of an index, and packs the elements of each entry that it returns. */
import { isAbsent, listOf, misuse } from "../../../engine/client/arguments.ts";
import type { OptionChecker } from "../../../engine/client/options.ts";
import { TupleFormat } from "../typed/tuple.ts";
import type { KeyTypes } from "./types.ts";

type Select = (value: unknown, key?: readonly unknown[]) => unknown;

/** It has one method for each `IndexKind`. */
export class IndexElements {
  readonly #name: string;
  readonly #types: KeyTypes;
  readonly #format: TupleFormat;
  readonly #select: Select;
  readonly #warnings: OptionChecker;

  constructor(name: string, types: KeyTypes, select: Select, warnings: OptionChecker) {
    this.#name = name;
    this.#types = types;
    this.#format = new TupleFormat([], types);
    this.#select = select.bind(undefined);
    this.#warnings = warnings;
  }

  of(value: unknown): readonly string[] {
    return this.#packOne(this.#select(value));
  }

  /**
   * Release 0.12.0 passed only the value, so a second parameter may be something else, such as an
   * optional separator. Stored entries must stay valid. Therefore the result without the key counts
   * if there is one, unless the function just returns the key.
   */
  ofKey(value: unknown, key: readonly unknown[]): readonly string[] {
    const withoutKey = unlessThrows(() => this.of(value));
    if (withoutKey === undefined) return this.#packOne(this.#select(value, key));
    const result = unlessThrows(() => this.#select(value, key));
    const withKey = unlessThrows(() => this.#packOne(result));
    if (result === key && withoutKey.length === 0 && withKey !== undefined) return withKey;
    if (withKey === undefined || withKey[0] !== withoutKey[0])
      this.#warnings.warnOnce(
        `ignores the record's key in index ${this.#name}, because its \`of\` also has a result without it: ` +
          "to use the key, destructure it as in (value, [id]) => ..., and otherwise remove the second parameter",
      );
    return withoutKey;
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

  #packOne(result: unknown): readonly string[] {
    if (isAbsent(result)) return [];
    const types = this.#types;
    if (Array.isArray(result) && (result.length !== types.length || result.some(Array.isArray))) {
      const expected = `one array [${types.join(", ")}] (for several entries, declare \`ofEach\`)`;
      misuse("its result", expected, result);
    }
    return [this.#format.packKey(result)];
  }
}

function unlessThrows<T>(compute: () => T): T | undefined {
  try {
    return compute();
  } catch {
    return undefined;
  }
}
