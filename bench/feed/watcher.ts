/**
 * A process that keeps a copy of the bank by `client.watch`. Its parent sends a timestamp; it
 * answers once it has passed it.
 */
import { connectTxn } from "../../client/index.ts";

export interface WatcherReport {
  readonly transactions: number;
  /** Counts the events after which the watcher's copy had a wrong total. */
  readonly wrongTotals: number;
  readonly equalsSnapshot: boolean;
  /** From the oracle's time of a commit to its delivery, ascending. */
  readonly delaysMs: readonly number[];
}

const [endpoints = "", prefix = ""] = process.argv.slice(2);
const { client, close } = connectTxn(endpoints);
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
const copy = new Map<string, number>();
const delaysMs: number[] = [];
let until: bigint | undefined;
let [isLive, isSubscribed, total, wrongTotals] = [false, false, 0, 0];
process.once("message", (ts: string) => (until = BigInt(ts)));

for await (const event of client.watch({ prefix, snapshot: true, progress: true })) {
  const before = total;
  for (const { key, value } of event.changes) {
    const balance = value === undefined ? 0 : Number.parseInt(text(value));
    total += balance - (copy.get(text(key)) ?? 0);
    copy.set(text(key), balance);
  }
  if (!isLive) {
    isLive = event.partial !== true;
    continue;
  }
  // The first event behind the snapshot shows that all regions are subscribed.
  if (!isSubscribed) process.send?.("subscribed");
  isSubscribed = true;
  if (total !== before) wrongTotals += 1;
  if (event.changes.length > 0) delaysMs.push(Date.now() - Number(event.commitTs >> 18n));
  if (until === undefined || event.commitTs < until) continue;
  let equal = 0;
  let keys = 0;
  for await (const { key, value } of (await client.snapshot(event.commitTs)).scan({ prefix })) {
    keys += 1;
    if (copy.get(text(key)) === Number.parseInt(text(value))) equal += 1;
  }
  const report: WatcherReport = {
    transactions: delaysMs.length,
    wrongTotals,
    equalsSnapshot: equal === keys && keys === copy.size,
    delaysMs: delaysMs.sort((a, b) => a - b),
  };
  process.send?.(report);
  break;
}
close();
