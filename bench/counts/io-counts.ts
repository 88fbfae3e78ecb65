/** Formats the stores' counts of I/O by cause. */
import { CAUSES, type IoCounts, MEASURES } from "../../engine/storage/io-counts.ts";

export const ioHeader = (unit: string): string[] => [
  "cause",
  `read ${unit}`,
  "reads",
  `written ${unit}`,
  "syncs",
  `sent ${unit}`,
  "messages",
];

/** A row for each cause that has occurred, with bytes and other counts in these units. */
export const ioRows = (counts: IoCounts, bytesUnit: number, countUnit: number): string[][] =>
  CAUSES.filter((cause) => MEASURES.some((measure) => counts[cause][measure] > 0)).map((cause) => [
    cause,
    ...MEASURES.map((measure) => {
      const value = counts[cause][measure] / (measure.endsWith("Bytes") ? bytesUnit : countUnit);
      return value === 0 ? "" : value.toFixed(value >= 100 || Number.isInteger(value) ? 0 : 2);
    }),
  ]);
