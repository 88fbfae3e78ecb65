/** Background work follows what has changed, and not the size of the store. All is counted. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { DEFAULT_LSM } from "../../../engine/storage/lsm/config.ts";
import { stackView } from "../../../engine/storage/lsm/reading/view.ts";
import { ENTRY_WORK, ReadBudget } from "../../../engine/storage/read-budget.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import type { ColumnFamily } from "../../../engine/storage/types.ts";
import type { GcState } from "../../../engine/store/gc/state.ts";
import { suite } from "../../harness.ts";
import type { Node } from "../../rig/store/harness.ts";
import {
  fileBytes,
  keys,
  KIB,
  leaveFree,
  meter,
  RESERVE,
  SpaceCluster,
} from "../../rig/store/space-kit.ts";

const test = suite("store: background work");

class Store extends SpaceCluster {
  readonly node: Node = this.nodes[0]!;
  version = 10n;

  constructor() {
    const lsm = { ...DEFAULT_LSM, tableBytes: 128 * KIB, levelBytes: 8192 * KIB };
    super(1, false, {
      memtableBytes: 512 * KIB,
      freezeLogBytes: 1024 * KIB,
      cacheBytes: 128 * KIB,
      collection: { pollMs: 1000, sweepRecords: 512, inCompactions: false },
      storage: { segmentBytes: 256 * KIB, sliceBytes: 64 * KIB, lsm },
    });
  }

  write(all: readonly Key[], bytes: number | undefined): void {
    for (let from = 0; from < all.length; from += 250)
      assert.ok(this.commit(all.slice(from, from + 250), (this.version += 2n), bytes));
  }

  /** Runs a round of GC after all writes, and returns the number of records that it has removed. */
  collect(): number {
    const { removed } = this.node.state!.gc;
    const point = (this.version += 2n);
    this.placement.safePoints = { transaction: point, gc: point };
    this.run(6000);
    const { gc } = this.node.state!;
    assert.equal([gc.safePoint, gc.round], [point, undefined]);
    return gc.removed - removed;
  }

  /** The keys of a family, and the number of entries that a scan passes to find them. */
  scan(cf: ColumnFamily, lower: Key = Key("")): [Key[], number] {
    const budget = new ReadBudget(Infinity, cf);
    const view = stackView(stackOf(this.node.state!.storage), this.node.tables, budget);
    const cursor = view.cursor(cf, { lower, upper: Key("") });
    const found: Key[] = [];
    for (cursor.seek(lower); cursor.valid; cursor.next()) found.push(cursor.key);
    return [found, budget.used / ENTRY_WORK];
  }

  lock(batch: readonly Key[], startVersion: bigint, expiresAtMs: number = 0): void {
    const op = expiresAtMs === 0 ? kv.Op.Put : kv.Op.ExpiringPut;
    const mutations = batch.map((key) =>
      kv.Mutation.make({ op, key, value: Uint8Array.of(1), expiresAtMs }),
    );
    const fields = { mutations, primaryLock: batch[0]!, startVersion };
    this.send("", (context) => ({
      method: "KvPrewrite",
      request: kv.PrewriteRequest.make({ context, ...fields }),
    }));
  }

  unlock(batch: Key[], startVersion: bigint): void {
    const fields = { keys: batch, startVersion, commitVersion: startVersion + 1n };
    this.send("", (context) => ({
      method: "KvCommit",
      request: kv.CommitRequest.make({ context, ...fields }),
    }));
  }
}

/** One key in 500 has an old version, so that nearly every table has some garbage. */
function withLittleGarbage(all: readonly Key[]): Store {
  const store = new Store();
  for (let from = 0; from < all.length; from += 500) {
    store.write(all.slice(from, from + 500), 200);
    store.write([all[from + 499]!], 200);
  }
  store.run(8000);
  return store;
}

test("a little garbage waits without a scan of its tables, until the disk is full", () => {
  const store = withLittleGarbage(keys(20_000));
  const read = meter(store.node);
  assert.is(store.collect(), 0);
  assert.ok(read.bytes < fileBytes(store.node, "table") / 3, `${read.bytes} bytes read`);
  read.bytes = 0;
  assert.equal([store.collect(), read.bytes], [0, 0]);
  leaveFree(store.node, RESERVE - KIB);
  assert.is(store.collect(), 40);
});

test("a region of large values is swept, which reads less than its samples would", () => {
  const store = new Store();
  const all = keys(300);
  for (let from = 0; from < all.length; from += 20) store.write(all.slice(from, from + 20), 8000);
  store.write([all[0]!, all[299]!], 10);
  store.run(12_000);
  const read = meter(store.node);
  const point = (store.version += 2n);
  store.placement.safePoints = { transaction: point, gc: point };
  const gc = (): GcState => store.node.state!.gc;
  // Later, the flush of the sweep's deletes starts the samples for purges.
  while (gc().safePoint !== point || gc().round !== undefined) store.run(50);
  assert.ok(read.bytes < 16 * 8000, `${read.bytes} bytes read`);
  assert.is(gc().removed, 4);
});

test("the deleted jobs of a queue do not wait, however small their share of the region is", () => {
  const store = withLittleGarbage(keys(4000));
  for (const [round, count] of [100, 20, 200, 50].entries()) {
    if (round === 2) store.slowDown(store.node, 0);
    const jobs = keys(count, `q${round}`);
    for (const bytes of [10, undefined]) {
      store.write(jobs, bytes);
      store.run(4000);
    }
    store.collect();
    assert.is(store.scan("write", Key("q"))[0].length, 0);
  }
  assert.ok(store.scan("write")[0].length > 4000, "the other garbage waits");
});

test("the old versions of hot rows do not wait, however small their share of the region is", () => {
  const store = withLittleGarbage(keys(4000));
  const rows = keys(20, "q");
  for (const updates of [6, 30, 80]) {
    for (let i = 0; i < updates; i++) store.write(rows, 1);
    store.run(4000);
    store.collect();
    assert.is(store.scan("write", Key("q"))[0].length, rows.length);
  }
  assert.ok(store.scan("write")[0].length > 4000 + rows.length, "the other garbage waits");
});

test("an expired value does not wait", () => {
  const store = withLittleGarbage(keys(3000));
  store.lock([Key("z")], 1000n, 5);
  store.unlock([Key("z")], 1000n);
  store.version = 1002n;
  store.run(8000);
  assert.is(store.collect(), 0);
  store.version = composeTimestamp(10, 0);
  assert.is(store.collect(), 1);
});

test("garbage that waits keeps the bound on space, with any sizes of values and on a slow disk", async () => {
  const change = fc.record({
    every: fc.constantFrom(1, 2, 5, 100),
    bytes: fc.constantFrom(undefined, 150, 400),
  });
  const all = keys(1000);
  const property = fc.property(
    fc.constantFrom(150, 4000, 60_000),
    fc.array(change, { minLength: 1, maxLength: 3 }),
    fc.boolean(),
    (largeBytes, changes, isSlow) => {
      const store = withLittleGarbage(all);
      const live = new Map(all.map((key) => [key, 200]));
      const write = (batch: readonly Key[], bytes: number | undefined): void => {
        store.write(batch, bytes);
        for (const key of batch) live.set(key, bytes ?? 0);
        store.run(4000);
        store.collect();
      };
      if (isSlow) store.slowDown(store.node, 0);
      const large = all.filter((_, i) => i % (largeBytes === 4000 ? 10 : 100) === 0);
      write(large, largeBytes);
      for (const { every, bytes } of changes)
        write(
          all.filter((_, i) => i % every === 0),
          bytes,
        );
      store.run(8000);
      const liveBytes = [...live.values()].reduce((sum, bytes) => sum + (bytes && bytes + 30), 0);
      const used = fileBytes(store.node, "table");
      assert.ok(used <= 1.5 * liveBytes + 32 * KIB, `${used} bytes for ${liveBytes}`);
    },
  );
  const fewLarge = [{ every: 100, bytes: undefined }] as const;
  await fc.assert(property, {
    numRuns: 3,
    endOnFailure: true,
    examples: [
      [60_000, [...fewLarge], true],
      [4000, [{ every: 5, bytes: undefined }], true],
    ],
  });
});

test("small flushes and idleness do not rewrite a sorted load", () => {
  const store = new Store();
  const all = keys(8000);
  store.write(all, 200);
  let merged = 0;
  const perform = store.perform.bind(store);
  store.perform = (node, effects) => {
    for (const effect of effects) {
      if (effect.type !== "job" || effect.job.type !== "compaction") continue;
      if (effect.job.cf === "write") for (const { size } of effect.job.runs.flat()) merged += size;
    }
    perform(node, effects);
  };
  for (let flush = 0; flush < 6; flush++) {
    store.run(4000);
    store.write(
      all.filter((_, i) => i % 400 === flush),
      200,
    );
  }
  assert.ok(merged < fileBytes(store.node, "table") / 5, `${merged} bytes merged`);
});

test("the commit of many flushed locks leaves scans few tombstones, and keeps all other locks", async () => {
  const all = keys(1000);
  const batches = [0, 1, 2, 3, 4];
  const property = fc.property(
    fc.uniqueArray(fc.nat(999), { maxLength: 3 }),
    fc.shuffledSubarray(batches, { minLength: 5 }),
    fc.nat(5),
    (places, order, flushAt) => {
      const store = new Store();
      const others = places.map((i) => Key(`${all[i]!}x`));
      const locked = new Set([...all, ...others]);
      const check = (): void =>
        assert.equal(
          store.scan("lock")[0],
          [...locked].toSorted().map((key) => encodeKey(key)),
        );
      store.lock(all, 10n);
      for (const key of others) store.lock([key], 20n);
      for (const [i, at] of order.entries()) {
        if (i === 0 || i === flushAt) store.run(4000);
        const batch = all.slice(200 * at, 200 * (at + 1));
        store.unlock(batch, 10n);
        for (const key of batch) locked.delete(key);
        check();
      }
      // A lock within a batch may leave half of its tombstones, each above a lock.
      const [, passed] = store.scan("lock");
      assert.ok(passed <= 20 + 220 * others.length, `${passed} entries`);
      store.lock([all[500]!], 30n);
      locked.add(all[500]!);
      store.crash(store.node);
      store.start(store.node);
      store.run(6000);
      check();
    },
  );
  await fc.assert(property, {
    numRuns: 5,
    examples: [
      [[], batches, 0],
      [[199, 450], batches, 2],
    ],
  });
});

test.run();
