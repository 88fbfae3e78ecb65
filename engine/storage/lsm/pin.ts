/** The tables of one snapshot, whose files must stay while a suspended read uses it. */
import type { Stack } from "./types.ts";
import { allTables } from "./version.ts";

type Tables = Pick<Stack, "layers" | "version">;

export class Pin {
  readonly #tables: Tables;
  /** Built on demand: most pins end before a file becomes obsolete, and a store has many tables. */
  #numbers: ReadonlySet<number> | undefined;

  constructor({ layers, version }: Tables) {
    this.#tables = { layers, version };
  }

  isOf({ layers, version }: Tables): boolean {
    return layers === this.#tables.layers && version === this.#tables.version;
  }

  get numbers(): ReadonlySet<number> {
    if (this.#numbers !== undefined) return this.#numbers;
    const { layers, version } = this.#tables;
    const ingested = layers.flatMap((layer) => (layer.type === "memtable" ? [] : layer.tables));
    const numbers = new Set(ingested.map(({ number }) => number));
    for (const { table } of allTables(version)) numbers.add(table.number);
    return (this.#numbers = numbers);
  }
}
