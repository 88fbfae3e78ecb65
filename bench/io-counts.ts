/** Reads the stores' counts by cause from their metrics, and formats them. */
import { CAUSES, type IoCounts, MEASURES, noIoCounts } from "../engine/storage/io-counts.ts";
import { IO_METRICS } from "../server/status/io-status.ts";

const SCRAPE_WITHIN_MS = 30_000;

/** The counts since the store's start. */
export async function scrapeIo(statusUrl: string): Promise<IoCounts> {
  const signal = AbortSignal.timeout(SCRAPE_WITHIN_MS);
  const page = await (await fetch(new URL("/metrics", statusUrl), { signal })).text();
  const counts = noIoCounts();
  for (const [, name, label, value] of page.matchAll(/^(\w+)\{.*cause="(\w+)".*\} (\S+)$/gm)) {
    const measure = MEASURES.find((one) => IO_METRICS[one][0] === name);
    const cause = CAUSES.find((one) => one === label);
    if (measure !== undefined && cause !== undefined) counts[cause][measure] += Number(value);
  }
  return counts;
}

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
