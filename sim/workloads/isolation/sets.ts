/** Scans as reads: of every element that is there, and of those that might have been. */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import type { KeyValue } from "../../../engine/client/bytes.ts";
import type { ScanOptions } from "../../../engine/client/snapshot.ts";
import type { Read } from "../../checkers/transactions/history.ts";
import { violated } from "../../checkers/verdict.ts";
import { chance, pick, type Random } from "../../base/random.ts";
import { PATIENCE } from "../library.ts";
import { readsOf, type HistoryRecorder, type Writer } from "./history-recorder.ts";

/** Reads a whole set within a transaction. */
export async function scanSet(historyRecorder: HistoryRecorder, set: string): Promise<void> {
  const { writer } = historyRecorder;
  const range = rangeOf(set, writer.random);
  const found = await collect(historyRecorder.transaction, range);
  historyRecorder.accesses.push(...scanned(writer, set, found, range));
}

export const rangeOf = (set: string, random: Random): ScanOptions => ({
  start: `${set}/`,
  end: `${set}0`,
  reverse: chance(random, 300_000),
  pageSize: pick(random, [1, 3, 64]),
  ...PATIENCE,
});

export async function collect(
  from: { scan(options: ScanOptions): AsyncGenerator<KeyValue, void, undefined> },
  options: ScanOptions,
): Promise<readonly KeyValue[]> {
  const found: KeyValue[] = [];
  for await (const pair of from.scan(options)) found.push(pair);
  return found;
}

/** What a scan says of all elements that anybody has ever written. */
export function scanned(
  { workloadState, name }: Writer,
  set: string,
  found: readonly KeyValue[],
  { reverse = false }: ScanOptions,
): readonly Read[] {
  const known = [...workloadState.keys].filter((key) => key.startsWith(`${set}/`));
  const stranger = found.find(({ key }) => !workloadState.keys.has(keyFromBytes(key)));
  if (stranger !== undefined) {
    const text = `a scan of ${set} shows ${keyFromBytes(stranger.key)}, which nobody wrote`;
    violated(workloadState.world, "answers", text, { nodes: [name] });
  }
  const order = found.map(({ key }) => keyFromBytes(key));
  const follows = (key: string, before: string): boolean => (reverse ? key < before : key > before);
  if (order.some((key, i) => i > 0 && !follows(key, order[i - 1] as string))) {
    const way = reverse ? "descending" : "ascending";
    const text = `a scan of ${set} is not ${way}: ${order.join(" ")}`;
    violated(workloadState.world, "answers", text, { nodes: [name] });
  }
  return readsOf(known, found);
}
