/** The GC compaction filter and sweep, checked against reads from before GC. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { deleteRange, chunkOfDeleteRange } from "../../../engine/mvcc/command/delete-range.ts";
import { DeleteRangeRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { garbageFilter } from "../../../engine/mvcc/garbage-filter.ts";
import {
  keyOfVersion,
  encodeKey,
  timestampOfVersion,
  versionKey,
} from "../../../engine/mvcc/keys.ts";
import { decodeWrite, encodeWrite, type Write } from "../../../engine/mvcc/record/write.ts";
import { UNKNOWN_CHANGE } from "../../../engine/mvcc/record/last-change.ts";
import { sweep } from "../../../engine/mvcc/sweep.ts";
import { ImportRequest, Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { ColumnFamily, KvOperation } from "../../../engine/storage/types.ts";
import { EntryBytes } from "../../../engine/storage/table/entry-bytes.ts";
import { suite } from "../../harness.ts";
import { Store } from "../../rig/mvcc/store.ts";

const test = suite("mvcc collection");

const KEYS = ["a", "b", "c"] as const;
const LAST = 60;
const EVERYTHING = { start: EMPTY_KEY, end: EMPTY_KEY };
const ts = (at: number): Timestamp => Timestamp(BigInt(at));

/** Kinds of versions: short and long puts, deletes, locks, rollbacks. */
type Kind = "s" | "l" | "d" | "k" | "r";

/** Each key's versions, oldest first, at distinct commit timestamps. */
const anyHistory: fc.Arbitrary<readonly (readonly [at: number, kind: Kind])[][]> = fc.array(
  fc
    .uniqueArray(
      fc.tuple(
        fc.integer({ min: 2, max: LAST }),
        fc.constantFrom<Kind[]>("s", "s", "l", "d", "k", "r"),
      ),
      { maxLength: 14, selector: ([at]) => at },
    )
    .map((versions) => [...versions].sort(([a], [b]) => a - b)),
  { minLength: KEYS.length, maxLength: KEYS.length },
);

const text = (value: string): Uint8Array => Uint8Array.from(value, (c) => c.charCodeAt(0));

/** The records have no `lastChange`, so reads visit every stored version. */
function recordOf(at: number, kind: Kind): Write {
  const types = { s: "put", l: "put", d: "delete", k: "lock", r: "rollback" } as const;
  return {
    type: types[kind],
    startTs: ts(kind === "r" ? at : at - 1),
    shortValue: kind === "s" ? text(`s${at}`) : undefined,
    overlappedRollback: false,
    gcFence: undefined,
    lastChange: UNKNOWN_CHANGE,
    txnSource: 0n,
    expiresAtMs: 0,
  };
}

function storeOf(history: readonly (readonly (readonly [number, Kind])[])[]): Store {
  const store = new Store();
  const operations: KvOperation[] = [];
  for (const [i, versions] of history.entries()) {
    const key = encodeKey(KEYS[i] as Key);
    for (const [at, kind] of versions) {
      const write = recordOf(at, kind);
      const stored = versionKey(key, ts(at));
      operations.push({ type: "put", cf: "write", key: stored, value: encodeWrite(write) });
      if (kind !== "l") continue;
      const value = text(`l${at}`);
      operations.push({ type: "put", cf: "default", key: versionKey(key, write.startTs), value });
    }
  }
  store.apply(operations);
  return store;
}

function entriesOf(store: Store, cf: ColumnFamily): readonly (readonly [Key, Uint8Array])[] {
  const entries: (readonly [Key, Uint8Array])[] = [];
  const cursor = store.view().cursor(cf, { lower: EMPTY_KEY, upper: EMPTY_KEY });
  for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next()) {
    entries.push([cursor.key, cursor.value.slice()]);
  }
  return entries;
}

/** The results of reads at and above `safePoint`. */
function seenFrom(store: Store, safePoint: number): string {
  const lines: string[] = [];
  for (let at = safePoint; at <= LAST + 1; at++) {
    for (const key of KEYS) lines.push(`${key}@${at}: ${store.say(`get ${key} @${at}`)}`);
    lines.push(store.say(`scan a..z @${at} limit=10`));
  }
  return lines.join("\n");
}

/** Runs a compaction over the entries that `chosen` selects. */
function compact(store: Store, safePoint: number, chosen: (place: number) => boolean): void {
  const filter = garbageFilter(BigInt(safePoint));
  const gone: KvOperation[] = [];
  for (const [place, [key, value]] of entriesOf(store, "write").entries()) {
    if (!chosen(place) || !filter.leavesOut(new EntryBytes().set(key, value))) continue;
    gone.push({ type: "delete", cf: "write", key });
  }
  store.apply(gone);
}

function sweepAll(store: Store, safePoint: number, limit: number): void {
  let start: Key | undefined = EMPTY_KEY;
  for (let steps = 0; start !== undefined; steps++) {
    assert.ok(steps < 300, "a sweep ends");
    const swept = sweep(store.view(), { ...EVERYTHING, start }, ts(safePoint), limit);
    store.apply(swept.operations);
    start = swept.next;
  }
}

test("compacting any subset of the versions changes no read at or above the safe point", async () => {
  await fc.assert(
    fc.property(
      anyHistory,
      fc.integer({ min: 0, max: LAST }),
      fc.array(fc.array(fc.boolean(), { minLength: 45, maxLength: 45 }), { maxLength: 3 }),
      (history, safePoint, compactions) => {
        const store = storeOf(history);
        const before = seenFrom(store, safePoint);
        for (const chosen of compactions) {
          compact(store, safePoint, (place) => chosen[place] === true);
          assert.is(seenFrom(store, safePoint), before);
        }
      },
    ),
    { numRuns: 60 },
  );
});

test("a sweep in batches of any size keeps one put at or below the safe point, with its value", async () => {
  await fc.assert(
    fc.property(
      anyHistory,
      fc.integer({ min: 0, max: LAST }),
      fc.integer({ min: 1, max: 20 }),
      fc.boolean(),
      (history, safePoint, limit, compacted) => {
        const store = storeOf(history);
        const before = seenFrom(store, safePoint);
        if (compacted) compact(store, safePoint, (place) => place % 2 === 0);
        sweepAll(store, safePoint, limit);
        assert.is(seenFrom(store, safePoint), before);
        const left = new Map<Key, number>();
        const values = new Set<Key>();
        for (const [stored, record] of entriesOf(store, "write")) {
          const decoded = decodeWrite(record);
          assert.ok(decoded.ok);
          const key = keyOfVersion(stored);
          const { write } = decoded;
          if (write.type === "put" && write.shortValue === undefined) {
            values.add(versionKey(key, write.startTs));
          }
          if (timestampOfVersion(stored)! > ts(safePoint)) continue;
          if (write.type === "rollback" && write.startTs === ts(safePoint)) continue;
          assert.is(write.type, "put");
          left.set(key, (left.get(key) ?? 0) + 1);
        }
        assert.ok([...left.values()].every((count) => count === 1));
        assert.equal(new Set(entriesOf(store, "default").map(([key]) => key)), values);
      },
    ),
    { numRuns: 60 },
  );
});

test("a compaction keeps the newest delete, puts with long values, and entries that are not versions", () => {
  const store = storeOf([
    [
      [10, "s"],
      [20, "d"],
    ],
    [
      [10, "l"],
      [20, "s"],
    ],
    [
      [10, "r"],
      [20, "k"],
    ],
  ]);
  const odd = "no version at all" as Key;
  store.apply([
    { type: "put", cf: "write", key: odd, value: encodeWrite(recordOf(3, "r")) },
    { type: "put", cf: "write", key: "short" as Key, value: text("P") },
  ]);
  compact(store, 30, () => true);
  const left = entriesOf(store, "write").map(([key]) => key);
  const version = (key: string, at: number): Key => versionKey(encodeKey(key as Key), ts(at));
  assert.equal(left, [version("a", 20), version("b", 20), version("b", 10), odd, "short"]);
  sweepAll(store, 30, 100);
  const swept = entriesOf(store, "write").map(([key]) => key);
  assert.equal(swept, [version("b", 20), odd, "short"]);
  assert.equal(entriesOf(store, "default"), []);
});

test("a transaction that is rolled back at the safe point stays so, until the next safe point", () => {
  const removals: readonly ((store: Store) => void)[] = [
    (store) => compact(store, 20, () => true),
    (store) => sweepAll(store, 20, 1),
    (store) => {
      const request = DeleteRangeRequest.make({ startKey: "a" as Key, endKey: "b" as Key });
      const chunk = chunkOfDeleteRange(store.view(), request, EVERYTHING, ts(20));
      store.apply(deleteRange(request, EVERYTHING, chunk).operations);
    },
  ];
  for (const remove of removals) {
    // The rollback has a record of its own, or shares one with another transaction's commit.
    for (const other of ["put a 2 @5..6", "put a 2 @5..20", "remove a @5..20", "touch a @5..20"]) {
      const store = new Store();
      for (const line of ["put a 1 @1..2", other, "status a @20 now=max rollback"]) store.say(line);
      remove(store);
      assert.match(store.say("prewrite @20 put:a=late"), /SelfRolledBack/);
      assert.ok(sweep(store.view(), EVERYTHING, ts(20), 100).newer);
      sweepAll(store, 21, 100);
      assert.is(entriesOf(store, "write").length, store.say("get a @21") === "notFound" ? 0 : 1);
    }
  }
});

test("a version that is invalid by its GC fence is removed, after the older versions", () => {
  const store = storeOf([[], [], []]);
  const key = encodeKey("a" as Key);
  const back = { ...recordOf(10, "s"), gcFence: ts(20), overlappedRollback: true };
  store.apply([
    { type: "put", cf: "write", key: versionKey(key, ts(5)), value: encodeWrite(recordOf(5, "s")) },
    { type: "put", cf: "write", key: versionKey(key, ts(10)), value: encodeWrite(back) },
  ]);
  const before = seenFrom(store, 30);
  sweepAll(store, 30, 1);
  assert.is(seenFrom(store, 30), before);
  assert.equal(entriesOf(store, "write"), []);
});

test("a replica that has collected before it applies an ingestion reads what the leader reads", async () => {
  await fc.assert(
    fc.property(
      anyHistory,
      fc.integer({ min: 1, max: LAST }),
      fc.integer({ min: 0, max: LAST }),
      fc.constantFrom(Op.Put, Op.Del),
      (history, commitTs, safePoint, op) => {
        const [leader, follower] = [storeOf(history), storeOf(history)];
        // An ingestion at the timestamp of a transaction's commit is refused.
        fc.pre(history.flat().every(([at]) => at !== commitTs));
        const mutations = KEYS.map((key) =>
          Mutation.make({ op, key: key as Key, value: text("ingested") }),
        );
        const request = ImportRequest.make({ mutations, commitVersion: BigInt(commitTs) });
        leader.evaluate({ method: "KvImport", request });
        assert.ok(leader.last!.operations.length >= KEYS.length);
        sweepAll(follower, safePoint, 1000);
        follower.apply(leader.last!.operations);
        assert.is(seenFrom(follower, safePoint), seenFrom(leader, safePoint));
        for (const store of [leader, follower]) sweepAll(store, safePoint, 1000);
        assert.equal(entriesOf(follower, "write"), entriesOf(leader, "write"));
      },
    ),
    { numRuns: 100 },
  );
});

test("a sweep seeks past versions above the safe point, and reports that they exist", () => {
  const store = storeOf([Array.from({ length: 58 }, (_, i) => [i + 2, "s"] as const), [], []]);
  const swept = sweep(store.view(), EVERYTHING, ts(3), 1000);
  assert.ok(swept.newer);
  assert.is(swept.operations.length, 1);
  assert.ok(swept.looked < 20, `it has looked at ${swept.looked}`);
  const all = sweep(store.view(), EVERYTHING, ts(LAST), 1000);
  assert.not(all.newer);
});

test.run();
