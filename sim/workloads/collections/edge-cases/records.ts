/** Edge cases of reads and writes: pages, batches, the order of calls, and their round trips. */
import { type Key, keyFromBytes, keyToBytes } from "../../../../engine/base/bytes.ts";
import { Ending } from "../../../../client/core/calls/signals.ts";
import { clearRecords } from "../../../../client/core/collections/clear.ts";
import { countEntries, countRecords } from "../../../../client/core/collections/counts.ts";
import { pageOfIndex } from "../../../../client/core/collections/index-reads.ts";
import { buildIndex } from "../../../../client/core/collections/maintenance.ts";
import { deleteRecord, insertRecord } from "../../../../client/core/collections/records.ts";
import { observerOf, putRecord, readRecord } from "../../../../client/core/collections/records.ts";
import type { Transaction } from "../../../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../../../client/core/txn/txn-client.ts";
import { entryPrefix } from "../../../checkers/collections/model.ts";
import { failureOf } from "../../library.ts";
import { parcelWith } from "../own-collection.ts";
import { rangeOf } from "../queries.ts";
import { encoded, idOf } from "../releases.ts";
import { countOf, type EdgeCase, readsOf, type Story } from "./edge-case.ts";

const OK = /^ok$/;
const EXACT = [0, 0, 0];
/** Two such records fill a batch. */
const LARGE_BYTES = 530_000;

async function page(e: EdgeCase, from: Transaction | TxnClient, limit: number): Promise<string[]> {
  const range = rangeOf(entryPrefix(e.name, "byCode"), undefined);
  const { rows, last } = await pageOfIndex(from, e.layout.indexes.get("byCode")!, range, { limit });
  return [...rows.map(({ key }) => idOf(e.name, key)), last === undefined ? "end" : "more"];
}

async function pages(e: EdgeCase): Promise<void> {
  await e.writeAll("abcde");
  e.expectEqual("a page of all records", await page(e, e.txn, 5), [..."abcde".split(""), "end"]);
  e.expectEqual("a first page", await page(e, e.txn, 2), ["a", "b", "more"]);
  for (const id of "bc") await e.txn.delete(keyToBytes(e.key(id)));
  e.expectEqual("a page over stale entries", await page(e, e.txn, 2), ["a", "d", "more"]);
  e.expectEqual("a last page over stale entries", await page(e, e.txn, 3), [
    ..."ade".split(""),
    "end",
  ]);
}

async function expiringEntry(e: EdgeCase): Promise<void> {
  await putRecord(e.txn, e.layout, e.key("a"), parcelWith("a"), { expireInMs: 600_000 });
  await e.putPlain("a", parcelWith("a"));
  e.expectEqual(
    "a check of an entry that expires alone",
    await e.check(e.layout, "byCode"),
    [1, 0, 0],
  );
}

async function largeRecords(e: EdgeCase): Promise<void> {
  for (const id of "ab") await e.write(e.txn, id, { stamp: "x".repeat(LARGE_BYTES) });
  await e.writeAll("c");
  const done: number[] = [];
  const onProgress = ({ records }: { records: number }): void => void done.push(records);
  await buildIndex(e.txn, e.layout.indexes.get("byDepot")!, { onProgress });
  e.expectEqual("the batches of a build of large records", done, [2, 3]);
}

const inserts =
  (pessimistic: boolean): Story =>
  async (e) => {
    const insert = (t: Transaction, id: string, code: string): Promise<void> =>
      insertRecord(t, e.layout, e.key(id), parcelWith(code));
    await e.writeAll("ab");
    const body = async (t: Transaction): Promise<void> => {
      await e.write(t, "c");
      const failure = await failureOf(insert(t, "c", "b"));
      const key = failure?.key && keyFromBytes(failure.key);
      e.expect(key === e.key("c"), "an insert over a record does not fail at that record");
      await Promise.all([
        deleteRecord(t, e.layout, e.key("a")),
        insert(t, "a", "new"),
        insert(t, "d", "a"),
      ]);
    };
    await e.txn.transaction(body, { pessimistic });
    e.expectEqual("a scan after inserts", await e.ids(e.layout, "byCode"), "dbca".split(""));
    e.expectEqual("a check after inserts", await e.check(e.layout, "byCode"), EXACT);
  };

/** The write replaces a newer record than the snapshot's, whose entry the snapshot still has. */
async function countOverNewerRecord(e: EdgeCase): Promise<void> {
  await e.writeAll("ab");
  const t = await e.txn.begin({ pessimistic: true, isolation: "snapshot" });
  await e.write(e.rival, "a", { depot: "north" });
  await e.write(t, "a", { depot: "west" });
  const range = rangeOf(entryPrefix(e.name, "byDepot"), undefined);
  const count = await countEntries(t, e.layout.indexes.get("byDepot")!, range);
  e.expectEqual("a count after a write over a newer record", [count], [2]);
  await t.commit();
  e.expectEqual("a check after that write", await e.check(e.layout, "byDepot"), EXACT);
}

/** A rival's lock holds up a put, and so the calls that must follow it. */
async function orderOfCalls(e: EdgeCase): Promise<void> {
  await e.writeAll("ab");
  const holder = await e.rival.begin({ pessimistic: true });
  await holder.lockKeys([keyToBytes(e.key("a"))]);
  const t = await e.txn.begin({ pessimistic: true, isolation: "snapshot" });
  const writing = e.write(t, "a", { code: "new" });
  const started: string[] = [];
  const read = (id: string, takesLock: boolean, options = {}): Promise<unknown> =>
    observerOf(t, e.layout, true)!.inTurn({ keys: [e.key(id)], takesLock, options }, () =>
      Promise.resolve(started.push(`${takesLock ? "lock" : "get"} ${id}`)),
    );
  const signal = new Ending();
  const waiting = Promise.all([
    writing,
    e.expectOutcome("a read with a timeout", read("a", false, { timeoutMs: 20 }), /^timeout/),
    e.expectOutcome("a read with a signal", read("a", false, { signal }), /^cancelled/),
    read("a", true),
    read("b", true),
    read("b", false),
    e.expectOutcome("a count", countRecords(t, e.layout, e.layout.records, { timeoutMs: 300 }), OK),
  ]);
  signal.abort();
  await e.clock.sleep(400, undefined);
  await Promise.all([holder.rollback(), waiting]);
  e.expectEqual("the order of reads", started, ["get b", "lock a", "lock b"]);
  await t.commit();
}

/** A conflict halves a batch, down to one record. Any other error ends the call at once. */
async function conflictingBatches(e: EdgeCase): Promise<void> {
  const clear = (): Promise<number> =>
    clearRecords(e.txn, e.layout, e.layout.records, { attempts: 1 });
  await e.writeAll("abc");
  let conflicts = Infinity;
  e.intercept(
    ({ method }) => method === "KvPrewrite" && conflicts-- > 0,
    () => e.write(e.rival, "a"),
  );
  await e.expectOutcome("a clear that always conflicts", clear(), /^conflict/);
  conflicts = 1;
  e.expectEqual("a clear that conflicts once", [await clear()], [3]);
  await e.txn.put(keyToBytes(e.key("z")), encoded(2, parcelWith("z")));
  const calls = await e.requestsOf(() =>
    e.expectOutcome("a clear of a later version", clear(), /^misuse/),
  );
  e.expectAtMost("scans for a clear that cannot succeed", countOf(calls, "KvScan"), 6);
}

async function readsBeforeWrites(e: EdgeCase): Promise<void> {
  const key: Key = e.key("a");
  await e.writeAll("ab");
  await page(e, e.txn, 2);
  for (const read of [
    (t: Transaction) => readRecord(t, e.layout, key),
    (t: Transaction) => page(e, t, 2),
  ]) {
    const calls = await e.requestsOf(() =>
      e.txn.transaction((t) =>
        read(t)
          .then(() => e.write(t, "a", { depot: "west" }))
          .then(() => e.write(t, "a")),
      ),
    );
    e.expectAtMost("reads of a record that it reads and writes", readsOf(calls, key), 1);
  }
}

/** Writes that wait for each other share their reads and locks, and give the same result. */
const concurrentWrites =
  (pessimistic: boolean): Story =>
  async (e) => {
    const ids = "abcdefghijkl".split("");
    await e.writeAll(ids);
    const body = (t: Transaction): Promise<unknown> =>
      Promise.all(ids.map((id) => e.write(t, id, { code: `new ${id}`, depot: "west" })));
    const calls = await e.requestsOf(() => e.txn.transaction(body, { pessimistic }));
    // A pessimistic write reads each value under its lock, but those reads run side by side.
    const steps = pessimistic ? countOf(calls, "KvPessimisticLock") : calls.length;
    e.expectAtMost("steps for twelve concurrent writes", steps, ids.length - 1);
    e.expectEqual("a check after concurrent writes", await e.check(e.layout, "byCode"), EXACT);
  };

async function withoutIndexes(e: EdgeCase): Promise<void> {
  const write = (): Promise<void> => e.write(e.txn, "a", {}, e.release("no indexes"));
  await write();
  e.expectAtMost(
    "reads for a put without indexes",
    readsOf(await e.requestsOf(write), e.key("a")),
    0,
  );
}

export const RECORDS: readonly Story[] = [
  pages,
  expiringEntry,
  largeRecords,
  inserts(false),
  inserts(true),
  countOverNewerRecord,
  orderOfCalls,
  conflictingBatches,
  readsBeforeWrites,
  concurrentWrites(false),
  concurrentWrites(true),
  withoutIndexes,
];
