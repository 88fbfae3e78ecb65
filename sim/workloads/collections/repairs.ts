/**
 * Operations of the workload `collections` that leave the ordinary path: writes of plain keys,
 * functions and migrations that change entries, and wrong calls. An index must then refuse what it
 * cannot answer, until a build.
 */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { clearRecords } from "../../../client/core/collections/clear.ts";
import { dropIndex } from "../../../client/core/collections/drop.ts";
import { whileMarked } from "../../../client/core/collections/marks.ts";
import { putRecord } from "../../../client/core/collections/records.ts";
import { below, pick } from "../../base/random.ts";
import { definitionKey, packed, recordKey } from "../../checkers/collections/model.ts";
import { failureOf, TIMEOUT } from "../library.ts";
import { OwnCollection, parcelWith } from "./own-collection.ts";
import { encoded, layoutOf, RELEASES } from "./releases.ts";
import type { User } from "./user.ts";

const TWO = RELEASES["two indexes"];

/** The limits of docs/reference/limits.md. */
const MAX_ENTRIES = 1000;
const MAX_ENTRY_BYTES = 7000;

/** A unique index is added to records that have no entries, and then removed. */
export async function stage(user: User): Promise<void> {
  const own = new OwnCollection(user);
  const layout = layoutOf(own.name, TWO);
  const staged = layoutOf(own.name, { ...TWO, staged: TWO.indexes });
  const previous = layoutOf(own.name, RELEASES["no indexes"]);
  const isAdopted = below(user.random, 2) === 0;
  await (isAdopted ? own.putPlain("a", parcelWith("1")) : own.put(staged, "a", parcelWith("1")));
  await own.expectSuccess(
    "a put without the staged index",
    own.put(previous, "b", parcelWith("2")),
  );
  await own.expectFailure(
    "a put before the build",
    own.put(layout, "c", parcelWith("1")),
    "refused",
  );
  await own.expectFailure("a read before the build", own.ids(staged, "byCode"), "refused");
  await own.expectSuccess("a build", own.build(staged, "byCode"));
  await own.expectFailure("a staged duplicate", own.put(staged, "c", parcelWith("1")), "exists");
  await dropIndex(user.txn, layout, "byCode", TIMEOUT);
  await own.expectSuccess("a put after the drop", own.put(layout, "c", parcelWith("1")));
}

/** Plain writes leave a stale entry, or a duplicate. */
export async function repair(user: User): Promise<void> {
  const own = new OwnCollection(user);
  const layout = layoutOf(own.name, TWO);
  await own.put(layout, "a", parcelWith("1"));
  await own.put(layout, "b", parcelWith("2"));
  if (below(user.random, 3) === 0) {
    // The entry 1 becomes stale, and record a lacks the entry 3.
    await own.putPlain("a", parcelWith("3"));
    await own.expectFailure("a scan over a stale entry", own.ids(layout, "byCode"), "refused");
    await own.expectFailure("a lookup after that scan", own.find(layout, "3"), "refused");
    await own.expectSuccess("a build", own.build(layout, "byCode"));
    return own.expectEqual("a scan after the build", await own.ids(layout, "byCode"), ["b", "a"]);
  }
  await own.putPlain("c", parcelWith("2"));
  own.expectEqual("a check", await own.check(layout, "byCode"), [0, 0, 1]);
  await own.expectFailure("a build with duplicates", own.build(layout, "byCode"), "exists");
  await own.expectSuccess("a lookup of another value", own.find(layout, "4"));
  await own.expectFailure("a scan over the duplicate", own.ids(layout, "byCode"), "refused");
  // Record c lacks its entry in the other index too.
  await own.build(layout, "byDepot");
  const [deleted, kept] = pick(user.random, [
    ["b", "c"],
    ["c", "b"],
  ] as const);
  await own.delete(layout, deleted);
  const claim = own.put(layout, "d", parcelWith("2"));
  await own.expectFailure("a put of the duplicate", claim, kept === "b" ? "exists" : "refused");
  await own.expectSuccess("a build", own.build(layout, "byCode"));
  own.expectEqual("a scan after the build", await own.ids(layout, "byCode"), ["a", kept]);
}

/** Writes a record as a partial restore does, while a build may run. */
export async function restore(user: User): Promise<void> {
  const own = new OwnCollection(user);
  const layout = layoutOf(own.name, TWO);
  for (const id of ["a", "b"]) await own.put(layout, id, parcelWith(id));
  const prefix = packed(own.name) as Key;
  const isBuilding = below(user.random, 2) === 0;
  await whileMarked(
    user.txn,
    [{ prefix, during: TWO.indexes, after: TWO.indexes }],
    TIMEOUT,
    async () => {
      if (isBuilding) await failureOf(own.build(layout, "byCode"));
      await own.putPlain("c", parcelWith("c"));
    },
  );
  await own.expectFailure("a lookup of the restored record", own.find(layout, "c"), "refused");
  await own.expectFailure("a put of its value", own.put(layout, "d", parcelWith("c")), "refused");
  own.expectEqual("a lookup of another record", await own.find(layout, "a"), ["a"]);
  await own.expectSuccess("a build", own.build(layout, "byCode"));
  own.expectEqual("a scan after the build", await own.ids(layout, "byCode"), ["a", "b", "c"]);
}

/** A release changes the function of an index, and keeps its name. */
export async function changeFunction(user: User): Promise<void> {
  const own = new OwnCollection(user);
  const older = layoutOf(own.name, TWO);
  const newer = layoutOf(own.name, TWO, undefined, (element) => element.toLowerCase());
  await own.put(older, "a", parcelWith("A"));
  await own.put(older, "b", parcelWith("b"));
  await own.expectFailure(
    "a put of the changed value",
    own.put(newer, "c", parcelWith("a")),
    "refused",
  );
  await own.expectFailure("a lookup of the changed value", own.find(newer, "a"), "refused");
  await own.expectSuccess("a build", own.build(newer, "byCode"));
  own.expectEqual("a lookup after the build", await own.find(newer, "a"), ["a"]);
  await own.expectFailure(
    "a put of the old function",
    own.put(older, "c", parcelWith("A")),
    "refused",
  );
}

/** A collection lies among the records of another, as an earlier release has allowed. */
export async function nest(user: User): Promise<void> {
  const { txn } = user;
  const own = new OwnCollection(user);
  const outer = layoutOf(own.name, RELEASES["no indexes"]);
  // The prefix of the inner collection has two tuple elements.
  const name = `${own.name}\0\x02inner`;
  const key = recordKey(name, "a");
  await own.put(outer, "a", parcelWith("1"));
  const put = putRecord(txn, layoutOf(name, TWO), key, parcelWith("1"), TIMEOUT);
  await own.expectFailure("the first put under a nested prefix", put, "misuse");
  await txn.put(keyToBytes(definitionKey(name)), '{"format":1,"indexes":[]}', TIMEOUT);
  await txn.put(keyToBytes(key), encoded(1, parcelWith("1")), TIMEOUT);
  await clearRecords(txn, outer, outer.records, TIMEOUT);
  const isKept = (await txn.get(keyToBytes(key), TIMEOUT)) !== undefined;
  own.expectEqual("the search for the inner record after a clear", [isKept], [true]);
}

/** Version 2 computes other entries for the records of version 1. */
export async function migrate(user: User): Promise<void> {
  const own = new OwnCollection(user);
  const older = layoutOf(own.name, RELEASES["two indexes"]);
  const index = pick(user.random, ["byCode", "byDepot"] as const);
  const inverted = (text = ""): string => (text === "1" ? "4" : "3");
  const newer = layoutOf(own.name, { ...RELEASES["two indexes"], version: 2, writes: 2 }, (old) =>
    index === "byCode"
      ? { ...old, code: inverted(old.code) }
      : { ...old, depot: inverted(old.depot) },
  );
  await own.put(older, "a", parcelWith("1", "1"));
  await own.put(older, "b", parcelWith("2", "2"));
  await own.expectFailure("a read before the build", own.ids(newer, index), "refused");
  if (index === "byCode")
    await own.expectFailure(
      "a put before the build",
      own.put(newer, "c", parcelWith("3")),
      "refused",
    );
  await own.expectSuccess("a build", own.build(newer, index));
  own.expectEqual("a scan after the build", await own.ids(newer, index), ["b", "a"]);
  own.expectEqual("a check after the build", await own.check(newer, index), [0, 0, 0]);
  await own.expectFailure("a put of version 1", own.put(older, "c", parcelWith("5")), "refused");
}

/** A wrong call fails with `misuse`, and writes nothing. */
export async function makeMistakes(user: User): Promise<void> {
  const own = new OwnCollection(user);
  const layout = layoutOf(own.name, RELEASES["five indexes"]);
  await own.put(layout, "a", parcelWith("1"));
  const tags = Array.from({ length: MAX_ENTRIES + 1 }, (_, i) => String(i));
  const many = own.put(layout, "a", { ...parcelWith("1"), tags });
  await own.expectFailure("a put with too many entries", many, "misuse");
  const long = own.put(layout, "a", parcelWith("1".repeat(MAX_ENTRY_BYTES)));
  await own.expectFailure("a put with a long entry", long, "misuse");
  const t = await user.txn.begin(TIMEOUT);
  const running = failureOf(
    putRecord(t, layout, recordKey(own.name, "b"), parcelWith("2"), TIMEOUT),
  );
  await own.expectFailure("a commit during a put", t.commit(TIMEOUT), "misuse");
  await running;
  own.expectEqual("a scan after the mistakes", await own.ids(layout, "byCode"), ["a"]);
}
