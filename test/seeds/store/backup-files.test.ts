/** The data files that a store makes for a backup, against a model of its keys. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { decodeKey, encodeKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { DataFileWriter, joinedFile } from "../../../engine/storage/backup-file/writer.ts";
import { DataFileCursor } from "../../../engine/storage/backup-file/reader.ts";
import { RECORD_WORK } from "../../../engine/store/backup/entries.ts";
import { DEFAULT_STORE } from "../../../engine/store/defaults.ts";
import { replicas } from "../../../engine/store/index.ts";
import { MAX_FILE_SLICES } from "../../../engine/store/reads/file-limits.ts";
import { suite } from "../../harness.ts";
import { contextOf } from "../../rig/store/calls.ts";
import type { Node } from "../../rig/store/harness.ts";
import { fileBytes, keys, meter, SpaceCluster } from "../../rig/store/space-kit.ts";

const test = suite("store: files of backups");

/** For each key, the length of its value and its expiry; undefined for a delete. */
type Rows = Map<string, string | undefined>;

const at = (ms: number): bigint => composeTimestamp(ms, 0);

class Store extends SpaceCluster {
  readonly node: Node = this.nodes[0]!;
  filesMade = 0;

  constructor(sliceWork: number = DEFAULT_STORE.reads.sliceWork) {
    super(1, false, { reads: { ...DEFAULT_STORE.reads, sliceWork } });
  }

  write(key: Key, ms: number, length: number | undefined, expiresAtMs: number = 0): void {
    const op = length === undefined ? kv.Op.Del : expiresAtMs ? kv.Op.ExpiringPut : kv.Op.Put;
    const mutations = [
      kv.Mutation.make({
        op,
        key,
        value: new Uint8Array(length ?? 0).fill(length ?? 0),
        expiresAtMs,
      }),
    ];
    const [startVersion, commitVersion] = [at(ms) - 1n, at(ms)];
    this.send(encodeKey(key), (context) => ({
      method: "KvPrewrite",
      request: kv.PrewriteRequest.make({ context, mutations, primaryLock: key, startVersion }),
    }));
    this.send(encodeKey(key), (context) => ({
      method: "KvCommit",
      request: kv.CommitRequest.make({ context, keys: [key], startVersion, commitVersion }),
    }));
  }

  split(key: Key): void {
    const context = contextOf(this.leaderAt(encodeKey(key)).replica);
    const request = kv.SplitRegionRequest.make({ context, splitKeys: [key] });
    this.call(this.node, { method: "SplitRegion", request });
    this.run(1000);
  }

  collect(ts: bigint): void {
    this.placement.safePoints = { transaction: ts, gc: ts };
    this.run(3000);
  }

  restart(): void {
    this.crash(this.node);
    this.start(this.node);
    this.run(3000);
  }

  /** Marks all regions for the snapshot of `version`, with that as the id. */
  mark(version: bigint): void {
    const file = kv.DataFileRequest.make({ mark: version });
    for (const replica of replicas(this.node.state!)) {
      const request = kv.ScanRequest.make({ context: contextOf(replica), version, file });
      this.call(this.node, { method: "KvScan", request });
    }
  }

  /** The entries of all files; undefined if a region does not know its changes. */
  files(version: bigint, baseVersion: bigint, maxBytes: number): Rows | undefined {
    const rows: Rows = new Map();
    for (let first: Key | undefined = Key(""); first !== undefined;) {
      const { replica } = this.leaderAt(encodeKey(first));
      const limit: Key = decodeKey(replica.region.endKey) ?? EVERYWHERE.end;
      const bounds = { first: keyToBytes(first), limit: keyToBytes(limit) };
      const file = kv.DataFileRequest.make({
        ...bounds,
        maxBytes,
        baseVersion,
        baseMark: baseVersion,
      });
      const scan = { context: contextOf(replica), startKey: first, endKey: limit, version, file };
      const reply = this.call(this.node, { method: "KvScan", request: kv.ScanRequest.make(scan) });
      const made = (reply.response as kv.ScanResponse).file!;
      if (made.hasUnknownChanges) return undefined;
      this.filesMade += 1;
      const end = keyFromBytes(made.limit);
      const bytes = joinedFile("id", { start: first, end }, made.buffers);
      const { puts, deletes, expiring, dataBytes } = made;
      assert.equal(new DataFileCursor(bytes).inspect(), { puts, deletes, expiring, dataBytes });
      for (const row = new DataFileCursor(bytes); row.next();) {
        const value = row.bytes.subarray(row.valueStart, row.valueEnd);
        rows.set(row.key, row.isPut ? `${value.length} ${row.expiresAt}` : undefined);
        // What `write` has written.
        if (value.length > 1000) assert.ok(value.every((byte) => byte === value.length % 256));
      }
      first = end === "" ? undefined : end;
    }
    return rows;
  }
}

const listOf = (rows: Rows): string[] => Array.from(rows, ([key, row]) => `${key}=${row}`).sort();
const live = (rows: Rows): string[] => listOf(rows).filter((row) => !row.endsWith("=undefined"));

const KEYS = ["a", "a\0", "abcdefgh", "abcdefghi", "z"].map((key) => Key(key));
const STEP = fc.record({
  kind: fc.constantFrom(
    "put",
    "put",
    "put",
    "delete",
    "expiring",
    "base",
    "gc",
    "fill",
    "restart",
    "split",
  ),
  key: fc.constantFrom(...KEYS),
  length: fc.constantFrom(0, 20, 255, 256),
});

test("a base and the changes that a store lists since then give its snapshot", async () => {
  const sizes = fc.constantFrom(1, 300, 1 << 20);
  let listed = 0;
  await fc.assert(
    fc.property(
      fc.array(STEP, { minLength: 15, maxLength: 30 }),
      sizes,
      sizes,
      (steps, work, maxBytes) => {
        const store = new Store(work);
        const written = new Map<string, readonly [number | undefined, number]>();
        let base: { readonly ms: number; readonly rows: Rows } | undefined;
        for (const [i, { kind, key, length }] of steps.entries()) {
          const ms = i + 1;
          if (kind === "gc") store.collect(at(ms));
          else if (kind === "restart") store.restart();
          else if (kind === "split") store.split(key);
          else if (kind !== "base") {
            // A large value fills the memtable, and is overwritten at the key's next write.
            const size = kind === "delete" ? undefined : kind === "fill" ? 70_000 : length;
            const row = [size, kind === "expiring" ? ms + 3 : 0] as const;
            store.write(key, ms, ...row);
            written.set(key, row);
          }
          const expected: Rows = new Map();
          for (const [one, [size, expiry]] of written)
            if (size !== undefined && (expiry === 0 || expiry > ms))
              expected.set(one, `${size} ${expiry}`);
          const changes = base && store.files(at(ms), at(base.ms), maxBytes);
          if (changes !== undefined) {
            assert.equal(live(new Map([...base!.rows, ...changes])), live(expected));
            listed += changes.size;
            // Unless GC has passed the base, the store knows which keys were in it.
            const needless = [...changes].filter(([one, row]) => !row && !base!.rows.has(one));
            if (store.placement.safePoints.gc <= at(base!.ms)) assert.equal(needless, []);
          }
          if (kind !== "base" && i !== 4) continue;
          base = { ms, rows: store.files(at(ms), 0n, maxBytes)! };
          store.mark(at(ms));
          assert.equal(listOf(base.rows), live(expected));
        }
      },
    ),
    { numRuns: 12 },
  );
  assert.ok(listed > 0);
});

test("each long value is that of its version, also if others lie between them", async () => {
  const writes = fc.array(fc.constantFrom(...keys(25)), { minLength: 60, maxLength: 60 });
  await fc.assert(
    fc.property(writes, fc.integer({ min: 30, max: 60 }), (written, count) => {
      const store = new Store();
      for (const [i, key] of written.entries()) store.write(key, i + 1, 3000 + i);
      const expected = new Map(written.slice(0, count).map((key, i) => [key, `${3000 + i} 0`]));
      // The second read finds some blocks in the cache.
      for (const maxBytes of [1 << 20, 10_000])
        assert.equal(listOf(store.files(at(count), 0n, maxBytes)!), listOf(expected));
    }),
    // Every second key has a version after the snapshot, which a few random runs may lack.
    { numRuns: 4, examples: [[[...keys(25), ...keys(25).filter((_, i) => i % 2 === 1)], 25]] },
  );
});

test("on a slow disk the files have the same entries, and no slice is made twice", async () => {
  const all = keys(600);
  const batch = fc.tuple(fc.subarray(all, { minLength: 100 }), fc.constantFrom(20, 300));
  const maxBytes = fc.constantFrom(5000, 1 << 20);
  await fc.assert(
    fc.property(fc.array(batch, { minLength: 4, maxLength: 4 }), maxBytes, (batches, most) => {
      const store = new Store();
      for (const [i, [some, length]] of batches.entries())
        store.commit(some, BigInt(100 * (i + 1)), length + i);
      store.commit(batches[0]![0].slice(0, 50), 1000n, undefined);
      store.mark(250n);
      store.run(3000);
      for (const base of [0n, 250n]) {
        store.restart();
        const expected = [...store.files(at(9), base, most)!];
        store.slowDown(store.node, 0);
        const added = countAdded(() =>
          assert.equal([...store.files(at(9), base, most)!], expected),
        );
        assert.is(added, expected.length);
      }
    }),
    { numRuns: 3 },
  );
});

/** The entries that writers take while `work` runs. */
function countAdded(work: () => void): number {
  const { prototype } = DataFileWriter;
  const original = Object.getOwnPropertyDescriptor(prototype, "addBytes")!;
  let count = 0;
  prototype.addBytes = function (...args) {
    count += 1;
    Reflect.apply(original.value as typeof prototype.addBytes, this, args);
  };
  try {
    work();
  } finally {
    Object.defineProperty(prototype, "addBytes", original);
  }
  return count;
}

test("on a slow disk the file of raw keys has the same entries, and none of a transaction", () => {
  const store = new Store();
  for (const key of keys(600).filter((_, i) => i % 10 === 0)) store.write(key, 1, 300);
  for (const step of [1, 2, 3, 7])
    store.put(
      keys(600).filter((_, i) => i % step === 0),
      200 + step,
    );
  store.run(3000);
  const rowsOf = (): readonly string[] => {
    const file = kv.DataFileRequest.make({ maxBytes: 1 << 20 });
    const request = kv.RawScanRequest.make({
      context: contextOf(store.leaderAt("").replica),
      file,
    });
    const { response } = store.call(store.node, { method: "RawScan", request });
    const bytes = joinedFile("id", EVERYWHERE, (response as kv.RawScanResponse).file!.buffers);
    const rows: string[] = [];
    for (const row = new DataFileCursor(bytes); row.next();)
      rows.push(`${row.key} ${row.valueEnd - row.valueStart}`);
    return rows;
  };
  const expected = rowsOf();
  store.slowDown(store.node, 0);
  assert.is(
    countAdded(() => assert.equal(rowsOf(), expected)),
    600,
  );
});

test("a delete that GC has removed hides the changes, also after a split and a restart", () => {
  const store = new Store();
  for (const key of KEYS) store.write(key, 1, 5);
  store.write(KEYS[0]!, 3, 6);
  for (const ms of [2, 4]) store.mark(at(ms));
  store.collect(at(4));
  assert.equal([...store.files(at(4), at(2), 100)!], [["a", "6 0"]]);
  store.write(KEYS[0]!, 5, undefined);
  store.mark(at(5));
  store.collect(at(6));
  assert.is(store.files(at(6), at(4), 100), undefined);
  store.split(Key("b"));
  store.write(KEYS[4]!, 7, 70_000);
  store.run(3000);
  store.collect(at(8));
  store.restart();
  assert.is(store.files(at(8), at(4), 100), undefined);
  assert.equal([...store.files(at(8), at(5), 100)!], [["z", "70000 0"]]);
});

test("a key whose old value GC has removed still gets its delete, and a new key gets none", () => {
  const store = new Store();
  const [old, added] = KEYS as [Key, Key];
  store.write(old, 1, 5);
  store.mark(at(2));
  store.write(old, 3, 6);
  store.collect(at(4));
  store.write(added, 5, 5);
  for (const key of [old, added]) store.write(key, 6, undefined);
  assert.equal([...store.files(at(6), at(2), 100)!], [[old, undefined]]);
});

test("among keys that came and went, each call ends after bounded work", async () => {
  const [all, sliceWork] = [keys(400), 100];
  const some = fc.subarray(all, { minLength: 1, maxLength: 8 });
  const check = (old: Key[], kept: Key[], isSlow: boolean): void => {
    const store = new Store(sliceWork);
    store.commit(old, 100n, 5);
    store.mark(150n);
    store.commit(all, 200n, 200);
    store.commit(
      all.filter((key) => !kept.includes(key)),
      300n,
      undefined,
    );
    store.run(3000);
    if (isSlow) store.slowDown(store.node, 0);
    const least = (all.length * RECORD_WORK) / (MAX_FILE_SLICES * sliceWork);
    for (const base of [0n, 150n]) {
      const expected: Rows = new Map(base === 0n ? [] : old.map((key) => [key, undefined]));
      for (const key of kept) expected.set(key, "200 0");
      store.filesMade = 0;
      assert.equal(listOf(store.files(400n, base, 1 << 20)!), listOf(expected));
      assert.ok(store.filesMade >= least, `${store.filesMade} files`);
    }
  };
  await fc.assert(fc.property(some, some, fc.boolean(), check), { numRuns: 3 });
});

test("a region lists no changes without the base's mark, or after a commit below the base", () => {
  const store = new Store();
  store.write(KEYS[0]!, 1, 5);
  assert.is(store.files(at(9), at(2), 100), undefined);
  for (const ms of [2, 5]) store.mark(at(ms));
  assert.is(store.files(at(9), at(5), 100)!.size, 0);
  store.write(KEYS[1]!, 5, 5);
  store.restart();
  assert.is(store.files(at(9), at(5), 100), undefined);
  assert.is(store.files(at(9), at(2), 100)!.size, 1);
});

test("a full backup leaves the block cache to other readers", () => {
  const store = new Store();
  const all = keys(2000);
  for (let from = 0; from < all.length; from += 250)
    store.commit(all.slice(from, from + 250), BigInt(10 + from), 300);
  store.run(10_000);
  store.restart();
  store.files(30_000n, 0n, 1 << 20);
  const read = meter(store.node);
  assert.is(store.files(30_000n, 0n, 1 << 20)!.size, all.length);
  assert.ok(read.bytes > (300 * all.length) / 2, `${read.bytes} bytes read again`);
});

test("listing the changes reads no table that has none", () => {
  const store = new Store();
  const all = keys(3000);
  for (let from = 0; from < all.length; from += 250)
    store.commit(all.slice(from, from + 250), BigInt(10 + from), 100);
  store.run(10_000);
  store.restart();
  store.mark(10_000n);
  store.commit([all[5]!, all[2900]!], 20_000n, 50);
  store.collect(30_000n);
  store.restart();
  const read = meter(store.node);
  assert.equal([...store.files(30_000n, 10_000n, 1 << 20)!.keys()], [all[5], all[2900]]);
  // A compaction may have merged each change into a table of old keys.
  assert.ok(read.bytes < fileBytes(store.node, "table") / 4, `${read.bytes} bytes read`);
});

test.run();
