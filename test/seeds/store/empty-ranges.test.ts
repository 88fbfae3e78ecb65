/** Scans skip ranges of deleted keys: with the same results, and at a cost that does not grow. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import {
  composeTimestamp,
  type Timestamp,
  ZERO_TIMESTAMP,
} from "../../../engine/base/timestamp.ts";
import { answerRead, type MvccRead } from "../../../engine/mvcc/calls.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import * as empty from "../../../engine/mvcc/read/empty-ranges.ts";
import { UNKNOWN_CHANGE } from "../../../engine/mvcc/record/last-change.ts";
import { encodeLock, type LockType } from "../../../engine/mvcc/record/lock.ts";
import { encodeWrite, rollbackWrite, type WriteType } from "../../../engine/mvcc/record/write.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";
import { ENTRY_WORK } from "../../../engine/storage/read-budget.ts";
import { DEFAULT_STORE } from "../../../engine/store/defaults.ts";
import { step, type StoreConfig, type StoreInput, view } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { bytes, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import { plant } from "../../rig/store/planting.ts";

const test = suite("store: empty ranges");

const keyOf = (n: number): Key => `k${String(n).padStart(7, "0")}` as Key;
const at = (ms: number): Timestamp => composeTimestamp(1000 + ms, 0);

const boundsOf = (lower: Key, upper: Key, reverse: boolean): Partial<kv.ScanRequest> =>
  reverse
    ? { startKey: upper || ("l" as Key), endKey: lower, reverse }
    : { startKey: lower, endKey: upper };

/** A write record, or its removal. A put of the type "expiring" lasts for 10 ms. */
type Change = readonly [key: number, ms: number, type: WriteType | "expiring" | "remove"];

class Store extends RunningCluster {
  readonly node = this.nodes[0]!;
  work = 0;
  /** Mirrors the keys, and scans them in reverse. */
  readonly reverse: boolean;

  constructor(change: Partial<StoreConfig>, reverse = false) {
    super(1, change);
    this.reverse = reverse;
    this.placement.oracleMs = 100_000;
    this.run(2000);
  }

  keyOf(n: number): Key {
    return keyOf(this.reverse ? 1_000_000 - n : n);
  }

  /** Writes the records directly, so they can have any timestamps. */
  write(changes: readonly Change[]): void {
    const stored = ([key, ms]: Change): Key => versionKey(encodeKey(this.keyOf(key)), at(ms));
    const pairs = changes.flatMap((change) => {
      const [, ms, type] = change;
      if (type === "remove") return [];
      const value = encodeWrite({
        ...rollbackWrite(at(ms - 1), false),
        type: type === "expiring" ? "put" : type,
        shortValue: type === "put" || type === "expiring" ? bytes(`${ms}`) : undefined,
        expiresAtMs: type === "expiring" ? 1010 + ms : 0,
      });
      return kv.KvPair.make({ key: stored(change), value });
    });
    if (pairs.length > 0) plant(this, "write", pairs);
    const removed = changes.filter(([, , type]) => type === "remove").map(stored);
    if (removed.length > 0) plant(this, "write", removed);
  }

  /** Plants the lock of a transaction that has started at `ms`, or removes the key's lock. */
  lock(n: number, ms: number, type: LockType | "remove"): void {
    const key = encodeKey(this.keyOf(n));
    if (type === "remove") return plant(this, "lock", [key]);
    const value = encodeLock({
      type,
      primary: this.keyOf(n),
      startTs: at(ms),
      ttlMs: 3000,
      shortValue: type === "put" ? bytes("locked") : undefined,
      forUpdateTs: ZERO_TIMESTAMP,
      txnSize: 0n,
      minCommitTs: ZERO_TIMESTAMP,
      secondaries: undefined,
      rollbackTs: [],
      lastChange: UNKNOWN_CHANGE,
      txnSource: 0n,
      lockedWithConflict: false,
      generation: 0,
      expiresAtMs: 0,
    });
    plant(this, "lock", [{ key, value }]);
  }

  scanOf(ms: number, more: Partial<kv.ScanRequest>): MvccRead {
    const context = { ...this.context(), ...more.context };
    const bounds = boundsOf(keyOf(0), "l" as Key, this.reverse);
    const request = kv.ScanRequest.make({ ...bounds, version: at(ms), ...more, context });
    return { method: "KvScan", request };
  }

  /** Runs a scan to its end, and adds up its work. */
  scan(ms: number, more: Partial<kv.ScanRequest>): readonly Key[] {
    const ticket = Ticket(1e9 + this.replies.size);
    let input: StoreInput = { type: "request", ticket, call: this.scanOf(ms, more) };
    for (; !this.replies.has(ticket); input = { type: "resume" }) {
      const next = step(this.node.state!, this.now, this.node.tables, [input]);
      this.node.state = next.state;
      this.work += next.readWork;
      this.perform(this.node, next.effects);
    }
    return pairsOf(this.replies.get(ticket)).map(({ key }) => key);
  }
}

function pairsOf(reply: TikvReply | undefined): readonly kv.KvPair[] {
  const { pairs, regionError } = reply!.response as kv.ScanResponse;
  assert.is(regionError, undefined);
  return pairs;
}

const anyKey = fc.nat(30);
const anyMs = fc.integer({ min: 1, max: 40 });
const anyType = fc.constantFrom(
  "put",
  "delete",
  "delete",
  "rollback",
  "lock",
  "expiring",
  "remove",
);
const anyStep = fc.oneof(
  fc.record({ changes: fc.array(fc.tuple(anyKey, anyMs, anyType), { maxLength: 3 }) }),
  fc.record({
    ms: anyMs,
    start: fc.oneof(fc.constant(0), anyKey),
    length: fc.option(anyKey),
    limit: fc.constantFrom(1, 2, 100),
    kind: fc.constantFrom("plain", "plain", "plain", "changes", "check ts"),
    after: anyMs,
    reverse: fc.boolean(),
  }),
  fc.record({ ticks: fc.integer({ min: 1, max: 8 }) }),
);

test("scans that skip equal scans that do not, whatever is written meanwhile", async () => {
  let skipping = 0;
  const steps = fc.array(anyStep, { minLength: 20, maxLength: 40 });
  const property = fc.property(steps, fc.constantFrom(2048, 8192, 65_536), (all, sliceWork) => {
    const reads = { sliceWork, stepWork: sliceWork, resumeWork: sliceWork, replyBytes: 1 << 20 };
    const store = new Store({ reads, memtableBytes: 4096 });
    store.write(Array.from({ length: 30 }, (_, key) => [key, 3 + (key % 3), "delete"]));
    store.write(Array.from({ length: 30 }, (_, key) => [key, 2, "put"]));
    const expected = new Map<Ticket, TikvReply>();
    for (const one of all) {
      if ("changes" in one) store.write(one.changes);
      else if ("ticks" in one) store.run(50 * one.ticks);
      else {
        const { ms, start, length, limit, kind, after, reverse } = one;
        const lower = start === 0 ? ("" as Key) : keyOf(start);
        const upper = length === null ? ("" as Key) : keyOf(start + length);
        const isolationLevel = kind === "check ts" ? kv.IsolationLevel.RCCheckTS : 0;
        const call = store.scanOf(ms, {
          context: { ...store.context(), isolationLevel },
          ...boundsOf(lower, upper, reverse && kind !== "changes"),
          limit,
          withTimestamps: kind === "changes",
          changedAfter: kind === "changes" ? at(after) : 0n,
        });
        const { state, tables } = store.node;
        const whole = answerRead(view(state!, tables), call, EVERYWHERE).response;
        if (state!.emptyRanges.ranges.length > 0) skipping += 1;
        expected.set(store.ask(store.node, call), whole);
      }
    }
    while (store.node.state!.readPool.tasks.length > 0) store.run(50);
    for (const [ticket, whole] of expected) {
      const reply = store.replies.get(ticket);
      assert.equal([pairsOf(reply), said(reply)], [pairsOf(whole), said(whole)]);
    }
    assert.equal(store.node.state!.emptyRanges.unchanged, []);
  });
  await fc.assert(property, { numRuns: Number(process.env["RUNS"] ?? 25) });
  assert.ok(skipping > 20, `${skipping} scans could skip`);
});

const anyLock = fc.tuple(anyKey, anyMs, fc.constantFrom("put", "delete", "lock", "remove"));
const anyCountStep = fc.oneof(
  fc.record({ changes: fc.array(fc.tuple(anyKey, anyMs, anyType), { maxLength: 3 }) }),
  fc.record({ lock: anyLock }),
  fc.record({
    ms: anyMs,
    start: anyKey,
    limit: fc.constantFrom(1, 3, 100),
    keyOnly: fc.boolean(),
    committed: fc.boolean(),
  }),
);

test("counts that skip equal scans that do not, also among locks", async () => {
  const steps = fc.array(anyCountStep, { minLength: 20, maxLength: 40 });
  const property = fc.property(steps, fc.constantFrom(256, 2048, 65_536), (all, sliceWork) => {
    const reads = { sliceWork, stepWork: sliceWork, resumeWork: sliceWork, replyBytes: 1 << 20 };
    const store = new Store({ reads, memtableBytes: 4096 });
    store.write(Array.from({ length: 30 }, (_, key) => [key, 3 + (key % 3), "delete"]));
    store.write(Array.from({ length: 30 }, (_, key) => [key, 2, "put"]));
    store.scan(5, { limit: 1 });
    const holders = Array.from({ length: 41 }, (_, ms) => at(ms));
    for (const one of all) {
      if ("changes" in one) store.write(one.changes);
      else if ("lock" in one) store.lock(...one.lock);
      else {
        const { ms, start, limit, keyOnly, committed } = one;
        const context = { ...store.context(), committedLocks: committed ? holders : [] };
        const fields = { context, startKey: keyOf(start), limit, keyOnly };
        const { state, tables } = store.node;
        const whole = answerRead(view(state!, tables), store.scanOf(ms, fields), EVERYWHERE);
        const counted = store.send(store.scanOf(ms, { ...fields, countLimit: limit }));
        assert.equal(summaryOf(counted), summaryOf(whole.response));
      }
    }
  });
  await fc.assert(property, { numRuns: Number(process.env["RUNS"] ?? 10) });
});

/** The first locked key, or else the number of pairs with the first and the last one. */
function summaryOf(reply: TikvReply): unknown {
  const { omitted, pairs } = reply.response as kv.ScanResponse;
  const locked = pairsOf(reply).find(({ error }) => error !== undefined)?.error?.locked?.key;
  const ends = [pairs[0], pairs.at(-1)].map((pair) => [pair?.key, pair?.value.join()]);
  return locked ?? [pairs.length + omitted, ends];
}

const BATCH = 250;

for (const reverse of [false, true]) {
  const direction = reverse ? "reverse" : "forward";

  test(`a write ahead of a suspended scan is found by the next scan (${direction})`, () => {
    const reads = { sliceWork: 8192, stepWork: 8192, resumeWork: 8192, replyBytes: 1 << 20 };
    const store = new Store({ reads }, reverse);
    store.write(Array.from({ length: 300 }, (_, key) => [key, 3, "delete"]));
    const ticket = store.ask(store.node, store.scanOf(10, { limit: 1 }));
    store.write([[290, 11, "put"]]);
    assert.not(store.replies.has(ticket));
    store.run(5000);
    assert.equal(pairsOf(store.replies.get(ticket)), []);
    assert.equal(store.scan(12, { limit: 1 }), [store.keyOf(290)]);
  });

  test(`a queue's scans cost the same after 6,000 jobs as after 1,000, also for late readers (${direction})`, () => {
    const store = new Store({ reads: DEFAULT_STORE.reads, memtableBytes: 1 << 19 }, reverse);
    const costs: number[] = [];
    for (let first = 0; first < 6000; first += BATCH) {
      const jobs = Array.from({ length: BATCH }, (_, i) => first + i);
      // Job n is done at 2n + 10 ms.
      store.write(
        jobs.flatMap((n): Change[] => [
          [n, 2, "put"],
          [n, 2 * n + 10, "delete"],
        ]),
      );
      store.work = 0;
      for (const n of jobs.filter((job) => job % 10 === 9)) {
        assert.equal(store.scan(2 * n + 9, { limit: 1 }), [store.keyOf(n)]);
        assert.equal(store.scan(2 * n - 3, { limit: 1 }), [store.keyOf(n - 6)]);
      }
      costs.push(store.work);
    }
    assert.ok(Math.max(...costs.slice(4)) < 1.2 * costs[3]!, costs.join(" "));
    assert.ok(store.node.state!.emptyRanges.ranges.length < 40);

    // A late commit far behind the head is found, and the keys around it are not read again.
    store.write([[5000, 30_000, "put"]]);
    store.work = 0;
    assert.equal(store.scan(30_001, { limit: 9 }), [store.keyOf(5000)]);
    assert.ok(store.work < 100 * ENTRY_WORK, `${store.work}`);

    // After a restart, one scan reads all keys in many slices.
    store.crash(store.node);
    store.start(store.node);
    store.run(3000);
    store.send(store.scanOf(30_002, { limit: 9 }));
    store.work = 0;
    assert.equal(store.scan(30_002, { limit: 9 }), [store.keyOf(5000)]);
    assert.ok(store.work < 100 * ENTRY_WORK, `${store.work}`);
  });

  test(`the tombstones of collected keys behind a value are passed once (${direction})`, () => {
    const store = new Store({ reads: DEFAULT_STORE.reads, memtableBytes: 1 << 14 }, reverse);
    const keys = Array.from({ length: 500 }, (_, n) => n + 1);
    store.write([0, ...keys, 501].map((n) => [n, 2, "put"]));
    store.write(keys.map((n) => [n, 2, "remove"]));
    for (const ms of [10, 11]) {
      store.work = 0;
      assert.equal(store.scan(ms, { limit: 9 }), [store.keyOf(0), store.keyOf(501)]);
    }
    assert.ok(store.work < 100 * ENTRY_WORK, `${store.work}`);
  });
}

test("so do the scans and validations of an index with several ends that grow", () => {
  const store = new Store({ reads: DEFAULT_STORE.reads, memtableBytes: 1 << 19 });
  const costs: number[] = [];
  for (let n = 0; n < 600; n++) {
    if (n % 150 === 0) store.work = 0;
    const [key, ms] = [(n % 3) * 10_000 + n, 10 * n + 10];
    assert.equal(store.scan(ms, { limit: 9 }), []);
    const changes = { limit: 9, withTimestamps: true, changedAfter: at(ms) };
    assert.equal(store.scan(ms + 1, changes), []);
    store.write([
      [key, ms + 2, "put"],
      [key, ms + 4, "delete"],
    ]);
    if (n % 150 === 149) costs.push(store.work);
  }
  assert.ok(Math.max(...costs.slice(2)) < 1.3 * costs[1]!, costs.join(" "));
});

test("the number of ranges is bounded, and those in use are kept", () => {
  let state = empty.NO_EMPTY_RANGES;
  const range = (n: number) => ({ start: keyOf(2 * n), end: keyOf(2 * n + 1) });
  for (let n = 1; n < 2 * empty.MAX_EMPTY_RANGES; n++) {
    state = empty.withEmpty(empty.withEmpty(state, range(0), at(n)), range(n), at(n));
    assert.ok(state.ranges.length <= empty.MAX_EMPTY_RANGES);
  }
  assert.is(state.ranges[0]?.emptyTs, at(1));
});

test.run();
