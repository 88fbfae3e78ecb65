/** Counts the records that have each unknown field, for a migration or an export that drops it. */

/** The keys of a dictionary can give each record other names. */
const MAX_NAMES = 20;

export class FieldCounts {
  /** The records that have any such field. */
  records: number = 0;
  readonly #byName = new Map<string, number>();
  #hasOthers = false;

  /** Adds the fields of one record. */
  add(names: readonly string[]): void {
    if (names.length > 0) this.records += 1;
    for (const name of names) {
      const count = this.#byName.get(name) ?? 0;
      if (count === 0 && this.#byName.size === MAX_NAMES) this.#hasOthers = true;
      else this.#byName.set(name, count + 1);
    }
  }

  toString(): string {
    const named = Array.from(
      this.#byName,
      ([name, count]) =>
        `${JSON.stringify(name)} in ${count} ${count === 1 ? "record" : "records"}`,
    );
    return `${named.join(", ")}${this.#hasOthers ? ", and others" : ""}`;
  }
}
