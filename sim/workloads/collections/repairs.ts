/**
 * Operations of the workload `collections` that leave the ordinary path: writes of plain keys, a
 * migration that changes entries, and wrong calls. An index is then wrong for a time, as the manual
 * allows. Each has a collection of
 * its own, and knows every answer in advance.
 */
import { keyToBytes } from "../../../engine/base/bytes.ts";
import { checkIndex } from "../../../engine/client/collections/audit.ts";
import { scanIndex } from "../../../engine/client/collections/index-reads.ts";
import type { Layout } from "../../../engine/client/collections/layout.ts";
import { buildIndex } from "../../../engine/client/collections/maintenance.ts";
import { deleteRecord, putRecord } from "../../../engine/client/collections/records.ts";
import { below, pick } from "../../base/random.ts";
import {
  entryPrefix,
  type IndexName,
  type Parcel,
  recordKey,
} from "../../checkers/collections/model.ts";
import { precondition } from "../../checkers/preconditions.ts";
import { checkName } from "../../checkers/verdict.ts";
import { expect } from "../calls.ts";
import { failureOf, TIMEOUT } from "../library.ts";
import { rangeOf } from "./queries.ts";
import { encoded, idOf, layoutOf, RELEASES } from "./releases.ts";
import type { User } from "./user.ts";

const REPAIRS = checkName("index repairs");

/** The limits of docs/reference/limits.md. */
const MAX_ENTRIES = 1000;
const MAX_ENTRY_BYTES = 7000;
/** A connection gives no more warnings than these. */
const MAX_WARNINGS = 100;

const parcelWith = (code: string, depot = "east"): Parcel => ({
  stamp: "",
  code,
  depot,
  tags: [],
  aliases: [],
  rank: 0,
});

/** Records that were written as plain keys are adopted, or spoil an index that is ready. */
export async function repair(user: User): Promise<void> {
  const own = new OwnCollection(user);
  const layout = layoutOf(own.name, RELEASES["two indexes"]);
  const isAdopted = below(user.random, 3) === 0;
  await (isAdopted ? own.putPlain("a", parcelWith("1")) : own.put(layout, "a", parcelWith("1")));
  await own.put(layout, "b", parcelWith("2"));
  const isWarned = user.warnings.some((text) => text.includes(own.name) && /byCode/.test(text));
  const { world } = user.context;
  if (
    precondition(
      world,
      "collections",
      "the client still warns",
      user.warnings.length < MAX_WARNINGS,
    )
  )
    own.expectEqual("the search for a warning", [isWarned], [isAdopted]);
  if (isAdopted) {
    await own.expectFailure("a read of adopted records", own.ids(layout, "byCode"), "refused");
    await own.build(layout, "byCode");
    return own.expectEqual("a scan after the build", await own.ids(layout, "byCode"), ["a", "b"]);
  }
  // The entry 1 becomes stale, and record a lacks the entry 3.
  await own.putPlain("a", parcelWith("3"));
  own.expectEqual("a scan over a stale entry", await own.ids(layout, "byCode"), ["b"]);
  if (below(user.random, 2) === 0) {
    await own.putPlain("c", parcelWith("2"));
    own.expectEqual("a check", await own.check(layout, "byCode"), [1, 1, 1]);
    await own.expectFailure("a build with duplicates", own.build(layout, "byCode"), "exists");
    await own.expectFailure("a read after that build", own.ids(layout, "byCode"), "refused");
    // The entry 2 belongs to record b, and must stay.
    await deleteRecord(user.txn, layout, recordKey(own.name, "c"), TIMEOUT);
    own.expectEqual("a check after a deletion", await own.check(layout, "byCode"), [0, 0, 0]);
  } else {
    // A stale entry does not keep its value from another record.
    await own.expectSuccess("a put over a stale entry", own.put(layout, "b", parcelWith("1")));
  }
  await own.expectSuccess("a build", own.build(layout, "byCode"));
  own.expectEqual("a check after the build", await own.check(layout, "byCode"), [0, 0, 0]);
  own.expectEqual("a scan after the build", await own.ids(layout, "byCode"), ["b", "a"]);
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

class OwnCollection {
  readonly name: string;
  readonly #user: User;

  constructor(user: User) {
    this.#user = user;
    this.name = `own ${user.operation}.`;
  }

  put(layout: Layout, id: string, parcel: Parcel): Promise<void> {
    return putRecord(this.#user.txn, layout, recordKey(this.name, id), parcel, TIMEOUT);
  }

  putPlain(id: string, parcel: Parcel): Promise<void> {
    return this.#user.txn.put(keyToBytes(recordKey(this.name, id)), encoded(1, parcel), TIMEOUT);
  }

  build(layout: Layout, index: IndexName): Promise<unknown> {
    return buildIndex(this.#user.txn, layout.indexes.get(index)!, TIMEOUT);
  }

  /** The numbers of missing entries, stale entries and duplicates. */
  async check(layout: Layout, index: IndexName): Promise<number[]> {
    const found = await checkIndex(this.#user.txn, layout.indexes.get(index)!, TIMEOUT);
    return [found.missing, found.stale, found.duplicates];
  }

  async ids(layout: Layout, index: IndexName): Promise<string[]> {
    const range = rangeOf(entryPrefix(this.name, index), undefined);
    const ids: string[] = [];
    for await (const rows of scanIndex(this.#user.txn, layout.indexes.get(index)!, range, TIMEOUT))
      ids.push(...rows.map(({ key }) => idOf(this.name, key)));
    return ids;
  }

  expectEqual(what: string, actual: readonly unknown[], wanted: readonly unknown[]): void {
    const problem = `gets [${actual.join()}] from ${what} in "${this.name}", not [${wanted.join()}]`;
    expect(this.#user.context, REPAIRS, actual.join() === wanted.join(), problem);
  }

  expectSuccess(what: string, call: Promise<unknown>): Promise<void> {
    return this.expectFailure(what, call, undefined);
  }

  /** Any other failure may be that of a fault, and ends the operation. */
  async expectFailure(
    what: string,
    call: Promise<unknown>,
    reason: "refused" | "exists" | "misuse" | undefined,
  ): Promise<void> {
    const failure = await failureOf(call);
    const isJudged =
      failure === undefined ||
      failure.reason === "exists" ||
      failure.reason === "misuse" ||
      (failure.reason === "refused" && failure.message.includes("index"));
    if (!isJudged) throw failure;
    this.expectEqual(what, [failure?.reason ?? "success"], [reason ?? "success"]);
  }
}
