import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { allTables } from "../../../engine/storage/lsm/version.ts";
import { ENTRY_OBJECT_BYTES } from "../../../engine/store/space/log-limit.ts";
import { suite } from "../../harness.ts";
import { contextOf, getCall, said } from "../../rig/store/calls.ts";
import { testConfig } from "../../rig/store/harness.ts";
import {
  fileBytes,
  keys,
  KIB,
  leaveFree,
  LOG_BYTES,
  RESERVE,
  SpaceCluster,
} from "../../rig/store/space-kit.ts";
import { plant } from "../../rig/store/planting.ts";

const test = suite("space reclamation");

const ALL = keys(400);
const EVERY_OTHER = ALL.filter((_, i) => i % 2 === 0);

const REMOVALS: Readonly<Record<string, (cluster: SpaceCluster) => unknown>> = {
  "key deletes": (cluster) => cluster.delete(EVERY_OTHER),
  "overwrites with small values": (cluster) => cluster.put(EVERY_OTHER, 1),
  "TTL expiry": (cluster) => {
    cluster.put(EVERY_OTHER, KIB, 3n);
    cluster.placement.oracleMs! += 60_000;
    cluster.run(cluster.nodes[0]!.config.maxTs.syncMs);
  },
  "range deletes that cover no whole table": (cluster) => {
    for (let i = 0; i < ALL.length; i += 10) {
      cluster.send("", (context) => ({
        method: "RawDeleteRange",
        request: kv.RawDeleteRangeRequest.make({ context, startKey: ALL[i]!, endKey: ALL[i + 5]! }),
      }));
    }
  },
};

for (const [name, remove] of Object.entries(REMOVALS)) {
  test(`space comes back after ${name}`, () => {
    const cluster = new SpaceCluster(1, true);
    cluster.put(ALL, KIB);
    remove(cluster);
    cluster.expectTables(200 * KIB);
  });
}

test("a few large values that are deleted among many small ones are reclaimed after a restart", () => {
  const cluster = new SpaceCluster(1);
  const small = keys(2000);
  const large = small.filter((_, i) => i % 200 === 0).map((key) => Key(`${key}+`));
  cluster.put(large, 100 * KIB);
  cluster.put(small, 100);
  cluster.run(5000);
  cluster.delete(large);
  cluster.crash(cluster.nodes[0]!);
  cluster.start(cluster.nodes[0]!);
  cluster.expectTables(2000 * 100);
});

test("a destroyed replica leaves no tables", () => {
  const cluster = new SpaceCluster(3);
  cluster.put(ALL, KIB);
  cluster.run(1000);
  const node = cluster.followers[0]!;
  assert.ok(fileBytes(node, "table") > 400 * KIB);
  cluster.placement.shunned.set(
    cluster.leaderAt("").replica.region.id,
    node.state!.identity!.store,
  );
  cluster.run(20_000);
  assert.ok(fileBytes(node, "table") < KIB);
});

test("the tombstones of an emptied queue are dropped while other writes go on", () => {
  const cluster = new SpaceCluster(1);
  cluster.put(keys(3000, "q"), 10);
  cluster.delete(keys(3000, "q"));
  for (const key of keys(20)) {
    cluster.put([key], 10);
    cluster.run(500);
  }
  const tables = [...allTables(cluster.nodes[0]!.state!.storage.tree.version)];
  assert.equal(
    tables.filter(({ table }) => table.tombstones > 0),
    [],
  );
});

test("on a full disk transactions delete, GC runs, and writes resume", () => {
  const cluster = new SpaceCluster(1);
  cluster.commit(ALL, 10n, 4 * KIB);
  cluster.run(5000);
  leaveFree(cluster.nodes[0]!, RESERVE / 3);
  cluster.run(100);
  assert.not(cluster.commit(keys(1, "new"), 20n, 10));
  assert.ok(cluster.commit(EVERY_OTHER, 30n, undefined));
  cluster.placement.safePoints = { transaction: 40n, gc: 40n };
  cluster.expectTables(800 * KIB);
  assert.ok(cluster.commit(keys(1, "new"), 50n, 10));
});

test("GC continues past more tombstones than one batch may skip", () => {
  const cluster = new SpaceCluster(1, false, {
    space: { checkMs: 0, logBytes: LOG_BYTES, gcSpeedup: 1 },
  });
  const node = cluster.nodes[0]!;
  cluster.commit([Key("a"), ...keys(99, "z")], 10n, KIB);
  cluster.send("", (context) => ({
    method: "RawBatchDelete",
    request: kv.RawBatchDeleteRequest.make({ context, cf: "write", keys: keys(20_000) }),
  }));
  cluster.commit(keys(99, "z"), 20n, undefined);
  cluster.placement.safePoints = { transaction: 40n, gc: 40n };
  cluster.run(3000);
  assert.is(node.state!.gc.removed, 3 * 99);
});

test("GC passes over the versions of one key once, and keeps the delete that hides them", () => {
  const cluster = new SpaceCluster(1, false, {
    space: { checkMs: 0, logBytes: LOG_BYTES, gcSpeedup: 1 },
    memtableBytes: 1 << 20,
    freezeLogBytes: 1 << 24,
    collection: { ...testConfig(1).collection, sweepRecords: 1024, inCompactions: false },
  });
  const node = cluster.nodes[0]!;
  const [key, count] = [Key("hot"), 20_000];
  // A put without a value that began at timestamp 1.
  const value = Uint8Array.of(0x50, 1, 0x76, 0);
  const pairs = Array.from({ length: count }, (_, i) =>
    kv.KvPair.make({ key: versionKey(encodeKey(key), Timestamp(BigInt(i + 2))), value }),
  );
  plant(cluster, "write", pairs);
  cluster.commit([key], 30_000n, undefined);
  cluster.placement.safePoints = { transaction: 40_000n, gc: 40_000n };
  const positions: Key[] = [];
  for (let tick = 0; tick < 100; tick++) {
    cluster.run(50);
    const from = node.state!.gc.round?.current?.within?.from;
    if (from !== undefined) positions.push(from);
  }
  assert.ok(positions.length > 2);
  assert.equal(positions, positions.toSorted());
  assert.is(node.state!.gc.round, undefined);
  assert.is(node.state!.gc.removed, count);
  const read = getCall(contextOf(cluster.leaderAt(key).replica), key, 50_000n);
  assert.is(said(cluster.call(node, read)), "none");
});

/** Puts values until one is rejected; returns the keys of the others. */
function fill(cluster: SpaceCluster): Key[] {
  const written: Key[] = [];
  for (const key of keys(100)) {
    if (!cluster.put([key], 8 * KIB)) break;
    written.push(key);
    cluster.run(50);
  }
  return written;
}

test("a region whose followers are full rejects puts, applies deletes, and resumes", () => {
  const cluster = new SpaceCluster(3);
  for (const node of cluster.followers) leaveFree(node, 2 * RESERVE);
  const written = fill(cluster);
  assert.ok(written.length < 100);
  assert.ok(cluster.delete(written));
  cluster.expectTables(0);
  assert.ok(cluster.put(keys(1), 10));
});

test("a region goes on without one full follower, which catches up after deletes", () => {
  const cluster = new SpaceCluster(3);
  const node = cluster.followers[0]!;
  leaveFree(node, 2 * RESERVE);
  const written = fill(cluster);
  assert.is(written.length, 100);
  assert.ok(node.disk.free() > RESERVE / 8, "it keeps part of its reserve");
  cluster.delete(written.slice(1));
  cluster.run(20_000);
  cluster.expectTables(8 * KIB);
  assert.is(cluster.replicaAt(node, "").applied, cluster.leaderAt("").replica.applied);
});

function overwrite(cluster: SpaceCluster, key: string): void {
  const { node } = cluster.leaderAt(key);
  for (let i = 0; i < 150; i++) {
    cluster.put([Key(key)], 8 * KIB);
    cluster.run(50);
  }
  assert.ok(fileBytes(node, "log") <= 7 * LOG_BYTES, `${fileBytes(node, "log")} bytes of log`);
  assert.ok(node.state!.flow.raftBytes <= 3 * LOG_BYTES);
}

function splitCluster(): SpaceCluster {
  const cluster = new SpaceCluster(3);
  cluster.send("", (context) => ({
    method: "SplitRegion",
    request: kv.SplitRegionRequest.make({ context, splitKeys: [Key("m")], isRawKv: true }),
  }));
  cluster.run(3000);
  return cluster;
}

test("the log is bounded with a follower down, and keeps what it lacks of a quiet region", () => {
  const cluster = splitCluster();
  const down = cluster.followers.find((node) => node !== cluster.leaderAt("z").node)!;
  const { applied } = cluster.replicaAt(down, "a");
  cluster.crash(down);
  cluster.put([Key("a")], 10);
  cluster.run(4000);
  overwrite(cluster, "z");
  assert.ok(cluster.leaderAt("a").replica.raft.log.base <= applied);
  cluster.start(down);
  cluster.run(8000);
  for (const key of ["a", "z"]) {
    assert.is(cluster.replicaAt(down, key).applied, cluster.leaderAt(key).replica.applied);
  }
});

test("entries of any size take at most a quarter of the memory limit, objects included", async () => {
  const memoryBytes = 256 * KIB;
  const throttle = { ...testConfig(1).throttle, reserveBytes: RESERVE, memoryBytes };
  const isBounded = fc.property(fc.nat(200), (valueBytes) => {
    const cluster = new SpaceCluster(1, false, { throttle, cacheBytes: 0 });
    for (const key of keys(500)) {
      assert.ok(cluster.put([key], valueBytes + 1));
      cluster.run(20);
      const { logBytes, logEntries } = cluster.nodes[0]!.state!.replicas;
      // The entries of two checks' intervals may wait for a flush, and a segment stays whole.
      const bytes = logBytes + ENTRY_OBJECT_BYTES * logEntries;
      assert.ok(bytes <= memoryBytes / 4 + 80 * KIB, `${logEntries} entries take ${bytes} bytes`);
    }
  });
  await fc.assert(isBounded, { numRuns: 2, examples: [[0]] });
});

test("an uncommitted entry of a region without a quorum pins no segment, and is not lost", () => {
  const cluster = splitCluster();
  const { node, replica } = cluster.leaderAt("a");
  for (const each of cluster.nodes) {
    each.misses = (message) => message.type === "raft" && message.region === replica.region.id;
  }
  const request = kv.RawPutRequest.make({
    context: contextOf(replica),
    key: Key("a"),
    value: new Uint8Array(1),
  });
  cluster.ask(node, { method: "RawPut", request });
  overwrite(cluster, "z");
  assert.ok(fileBytes(node, "log") <= 7 * LOG_BYTES);
  cluster.crash(node);
  cluster.start(node);
  assert.is(cluster.replicaAt(node, "a").raft.log.last, replica.raft.log.last + 1);
});

test("large uncommitted entries of two regions do not displace each other in the log", () => {
  const cluster = splitCluster();
  const leaders = ["a", "z"].map((key) => ({ key: Key(key), ...cluster.leaderAt(key) }));
  assert.is(leaders[0]!.node, leaders[1]!.node);
  for (const each of cluster.nodes) each.misses = (message) => message.type === "raft";
  let operations = 0;
  cluster.beforeOperation = () => assert.ok(++operations < 200, "the disk becomes idle");
  // No time passes, so the store takes no new sample of its memory.
  for (const { key, node, replica } of leaders) {
    const value = new Uint8Array(2 * LOG_BYTES);
    const request = kv.RawPutRequest.make({ context: contextOf(replica), key, value });
    cluster.ask(node, { method: "RawPut", request });
    cluster.settle();
    assert.is(cluster.replicaAt(node, key).raft.durable, replica.raft.log.last + 1);
  }
});

test("idleness flushes a large memtable only after deletes, and time flushes it anyway", () => {
  const large = { memtableBytes: 8192 * KIB, freezeLogBytes: 8192 * KIB };
  const space = { checkMs: 5000, logBytes: 8192 * KIB, gcSpeedup: 8 };
  const flushedAfterMs = (deletes: boolean): number => {
    const cluster = new SpaceCluster(1, false, { ...large, space });
    for (let i = 0; i < 30; i++) cluster.put(keys(10, `k${i}`), 4 * KIB);
    if (deletes) cluster.delete(keys(1, "k0"));
    let ms = 0;
    for (; fileBytes(cluster.nodes[0]!, "table") === 0 && ms < 60_000; ms += 1000)
      cluster.run(1000);
    return ms;
  };
  assert.ok(flushedAfterMs(true) <= 10_000);
  const ms = flushedAfterMs(false);
  assert.ok(ms > 15_000 && ms <= 35_000, `flushed after ${ms} ms`);
});

test.run();
