/** The tables of one snapshot, whose files must stay while a suspended read uses it. */
import type { Stack } from "./types.ts";
import { tableNumbered } from "./version.ts";

type Tables = Pick<Stack, "layers" | "version">;

export class Pin {
  readonly tables: Tables;

  constructor({ layers, version }: Tables) {
    this.tables = { layers, version };
  }

  isOf({ layers, version }: Tables): boolean {
    return layers === this.tables.layers && version === this.tables.version;
  }

  has(number: number): boolean {
    const { layers, version } = this.tables;
    return (
      tableNumbered(version, number) !== undefined ||
      layers.some(
        (layer) => layer.type === "ingested" && layer.tables.some((one) => one.number === number),
      )
    );
  }
}
