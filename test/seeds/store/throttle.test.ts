/** How much a store lets in when it is behind, and what it tells those it sends away. */
import * as assert from "uvu/assert";
import * as fc from "fast-check";
import type { Key } from "../../../engine/base/bytes.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import {
  Context,
  DiskFullOpt,
  RawBatchDeleteRequest,
  RawDeleteRangeRequest,
  RawDeleteRequest,
  RawGetRequest,
  RawPutRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { emptyBucket, filled, mayPass, taken } from "../../../engine/base/bucket.ts";
import { decideThrottling } from "../../../engine/store/flow/throttle.ts";
import { step, type StoreConfig } from "../../../engine/store/index.ts";
import { HEALTHY_DISK } from "../../../sim/disk/model.ts";
import { suite } from "../../harness.ts";
import { contextOf, LATE, prewriteCall, said } from "../../rig/store/calls.ts";
import { Cluster, testConfig } from "../../rig/store/harness.ts";

const test = suite("store throttle");
const { region, throttle } = testConfig(1);
const idle = {
  frozenBytes: 0,
  levelZero: 0,
  debtBytes: 0,
  memoryBytes: 0,
  freeBytes: 1 << 30,
  blocked: false,
};

const rateAt = (levelZero: number): number => {
  const verdict = decideThrottling({ ...idle, levelZero }, throttle);
  if (verdict.type === "open") return Number.POSITIVE_INFINITY;
  return verdict.type === "slow" ? verdict.bytesPerSecond : 0;
};

test("the rate falls from the soft limit on, never to nothing before the hard one", () => {
  let before = rateAt(50);
  assert.is(before, Number.POSITIVE_INFINITY);
  for (let tables = 51; tables < 100; tables++) {
    const rate = rateAt(tables);
    assert.ok(rate <= before && rate > 0, `${tables} tables`);
    before = rate;
  }
  assert.ok(before < throttle.bytesPerSecond / 50);
  assert.is(rateAt(100), 0);
});

test("each kind of debt, and memory, is named when it is too much", () => {
  const cases = [
    [{ frozenBytes: 1 << 20 }, /immutable memtables/],
    [{ levelZero: 100 }, /level 0/],
    [{ debtBytes: 1 << 30 }, /pending compaction bytes/],
    [{ memoryBytes: 1 << 26 }, /memory-usage-limit/],
  ] as const;
  for (const [load, reason] of cases) {
    const verdict = decideThrottling({ ...idle, ...load }, throttle);
    if (verdict.type !== "refuse") throw new Error(verdict.type);
    assert.match(verdict.reason, reason);
    assert.ok(verdict.backoffMs > 0);
  }
});

test("data leaves an eighth of the memory to requests, but a full cache stops no writes", () => {
  const typeAt = (cached: number, others: number): string => {
    const cachedBytes = cached * throttle.memoryBytes;
    const memoryBytes = cachedBytes + others * throttle.memoryBytes;
    return decideThrottling({ ...idle, cachedBytes, memoryBytes }, throttle).type;
  };
  for (const cached of [0, 3 / 8]) assert.is(typeAt(cached, 7 / 8 - cached), "refuse");
  for (const cached of [0, 3 / 8, 7 / 8, 0.95]) {
    // The settings demand room for five memtables beside the cache.
    const memtable = (1 - cached) / 5;
    assert.is(typeAt(cached, 3.9 * memtable), "open");
    assert.is(typeAt(cached, 5 * memtable), "refuse");
  }
});

test("the reserve is open to what makes room, unless memory is short or flushes are behind", () => {
  const isOpen = (load: object): boolean => {
    const verdict = decideThrottling(
      { ...idle, freeBytes: 0, ...load },
      { ...throttle, reserveBytes: 1 },
    );
    return verdict.type === "full" && verdict.isReserveOpen;
  };
  assert.ok(isOpen({}));
  assert.not(isOpen({ blocked: true }));
  assert.not(isOpen({ memoryBytes: 1 << 26 }));
  assert.not(isOpen({ frozenBytes: 1 << 20 }));
  assert.ok(isOpen({ levelZero: 200 }), "compactions may be waiting for space");
  assert.ok(isOpen({ levelZero: 200, freeBytes: 1000, lacksSpace: true }));
});

test("a bucket lets in its rate over time, whatever the size of the writes", () => {
  for (const size of [10, 500, 30_000]) {
    let bucket = emptyBucket(0);
    let passed = 0;
    for (let now = 0; now <= 10_000; now += 7) {
      bucket = filled(bucket, now, 10_000);
      while (mayPass(bucket)) {
        bucket = taken(bucket, size);
        passed += size;
      }
    }
    assert.ok(Math.abs(passed - 100_000) <= size + 1000, `${size}: ${passed}`);
  }
});

/** One store with a region of its own. */
function ready(change: Partial<typeof throttle>, settings: Partial<StoreConfig> = {}): Cluster {
  const cluster = new Cluster(1, { throttle: { ...throttle, ...change }, ...settings });
  cluster.run(3000);
  return cluster;
}

function put(cluster: Cluster, key: string, size: number): Ticket {
  const { node, replica } = cluster.leaderAt("");
  const { region: descriptor, peer } = replica;
  const context = Context.make({
    regionId: descriptor.id,
    regionEpoch: descriptor.regionEpoch,
    peer,
  });
  const request = RawPutRequest.make({ context, key: key as Key, value: new Uint8Array(size) });
  return cluster.ask(node, { method: "RawPut", request });
}

/** What came of a call: nothing yet, `ok`, or the region error. */
function outcome(cluster: Cluster, ticket: Ticket): "waits" | "ok" | RegionError {
  const reply = cluster.replies.get(ticket);
  if (reply === undefined) return "waits";
  return (reply.response as { regionError?: RegionError }).regionError ?? "ok";
}

function readable(cluster: Cluster, key: string): boolean {
  const { node, replica } = cluster.leaderAt("");
  const { region: descriptor, peer } = replica;
  const context = Context.make({
    regionId: descriptor.id,
    regionEpoch: descriptor.regionEpoch,
    peer,
  });
  const request = RawGetRequest.make({ context, key: key as Key });
  const reply = cluster.call(node, { method: "RawGet", request });
  return reply.method === "RawGet" && reply.response.regionError === undefined;
}

test("between the limits writes wait in line for their share, and pass in order", () => {
  // The soft limit is always passed, the rate next to nothing: 100 bytes a second.
  const cluster = ready({ softFrozenBytes: -1, bytesPerSecond: 100, lineMs: 60_000 });
  const tickets = ["a", "b", "c"].map((key) => put(cluster, key, 60));
  const outcomes = (): unknown => tickets.map((ticket) => outcome(cluster, ticket));
  assert.equal(outcomes(), ["ok", "waits", "waits"]);
  cluster.run(900);
  assert.equal(outcomes(), ["ok", "ok", "waits"]);
  cluster.run(900);
  assert.equal(outcomes(), ["ok", "ok", "ok"]);
});

test("a full or slow queue answers ServerIsBusy with a backoff time", () => {
  const cluster = ready({ softFrozenBytes: -1, bytesPerSecond: 100 });
  const tickets = Array.from({ length: 20 }, (_, i) => put(cluster, `k${i}`, 100));
  const last = outcome(cluster, tickets[19]!);
  if (typeof last === "string") throw new Error(last);
  assert.match(last.serverIsBusy?.reason ?? "", /flow control queue is full/);
  assert.ok((last.serverIsBusy?.backoffMs ?? 0) > 1000);
  cluster.run(1500);
  const outcomes = tickets.map((ticket) => outcome(cluster, ticket));
  assert.not(outcomes.includes("waits"));
  assert.ok(outcomes.includes("ok"));
  assert.ok(
    outcomes.some(
      (one) =>
        typeof one !== "string" && /timed out in flow control/.test(one.serverIsBusy?.reason ?? ""),
    ),
  );
});

test("at the budget of memory writes are refused until a flush has given some back", () => {
  const cluster = ready({ memoryBytes: 14_000 }, { freezeLogBytes: 1 << 30 });
  let refused = 0;
  for (let i = 0; i < 60; i++) {
    const ticket = put(cluster, `k${i}`, 900);
    const end = outcome(cluster, ticket);
    if (typeof end !== "string") {
      assert.match(end.serverIsBusy?.reason ?? "", /memory-usage-limit/);
      refused += 1;
      assert.ok(readable(cluster, "k0"));
      cluster.run(200);
    }
  }
  assert.ok(refused > 0 && refused < 50, `${refused} refused`);
});

test("logs kept for convenience give way when memory is short, also with nothing to flush", () => {
  const cluster = ready(
    { memoryBytes: 18_000 },
    { memtableBytes: 1, cacheBytes: 10_000, region: { ...region, retainedEntries: 500 } },
  );
  for (let i = 0; i < 12; i++) {
    assert.is(outcome(cluster, put(cluster, `k${i}`, 900)), "ok");
    cluster.run(200);
  }
  // All of it is flushed, and its log kept; now it is in the cache as well.
  for (let i = 0; i < 12; i++) assert.ok(readable(cluster, `k${i}`));
  cluster.run(200);
  assert.is(outcome(cluster, put(cluster, "a", 900)), "ok");
});

test("below the reserve writes get DiskFull, reads and deletes go on, and room brings writes back", () => {
  const cluster = ready({ reserveBytes: 100_000 });
  assert.is(outcome(cluster, put(cluster, "a", 10)), "ok");
  const disk = cluster.nodes[0]!.disk;
  disk.become({ ...HEALTHY_DISK, capacityBytes: disk.usedBytes + 90_000 });
  cluster.run(100);
  const full = outcome(cluster, put(cluster, "b", 10));
  if (typeof full === "string") throw new Error(full);
  assert.equal(full.diskFull?.storeId, [cluster.nodes[0]!.state?.identity?.store]);
  assert.ok(readable(cluster, "a"));
  const { node, replica } = cluster.leaderAt("");
  const context = contextOf(replica);
  const deletes: readonly TikvCall[] = [
    { method: "RawDelete", request: RawDeleteRequest.make({ context, key: "a" as Key }) },
    {
      method: "RawBatchDelete",
      request: RawBatchDeleteRequest.make({ context, keys: ["a" as Key] }),
    },
    {
      method: "RawDeleteRange",
      request: RawDeleteRangeRequest.make({ context, startKey: "a" as Key, endKey: "b" as Key }),
    },
  ];
  for (const call of deletes) assert.is(outcome(cluster, cluster.ask(node, call)), "ok");
  const prewrite = (diskFullOpt: DiskFullOpt): string =>
    said(cluster.call(node, prewriteCall({ ...context, diskFullOpt }, "t", "", LATE)));
  assert.match(prewrite(DiskFullOpt.NotAllowedOnFull), /disk full/);
  assert.is(prewrite(DiskFullOpt.AllowedOnAlmostFull), "done");
  disk.become(HEALTHY_DISK);
  cluster.run(100);
  assert.is(outcome(cluster, put(cluster, "b", 10)), "ok");
});

test("the placement driver hears how much room is left", () => {
  const cluster = ready({});
  const node = cluster.nodes[0]!;
  node.disk.become({ ...HEALTHY_DISK, capacityBytes: node.disk.usedBytes + 90_000 });
  const now = { ...cluster.now, monotonicMs: cluster.nowMs + node.config.storeHeartbeatMs };
  const { effects } = step(node.state!, now, node.tables, [{ type: "tick" }]);
  const stats = effects.flatMap((effect) =>
    effect.type === "ask_placement" && effect.call.method === "StoreHeartbeat"
      ? [effect.call.request.stats]
      : [],
  );
  assert.is(stats[0]?.available, 90_000);
  assert.is(stats[0]?.capacity, node.config.capacityBytes);
});

test("the placement driver hears the used size, and the capacity as it is now", async () => {
  const size = fc.integer({ min: 1, max: 400_000 });
  const writes = fc.array(fc.tuple(fc.nat(20_000), size), { minLength: 1, maxLength: 5 });
  const reports = fc.property(fc.oneof(fc.constant(0), size), writes, (capacityBytes, rounds) => {
    const cluster = ready({});
    const node = cluster.nodes[0]!;
    for (const [i, [bytes]] of rounds.entries()) outcome(cluster, put(cluster, `k${i}`, bytes + 1));
    cluster.run(1000);
    const state = { ...node.state!, config: { ...node.config, capacityBytes } };
    const now = { ...cluster.now, monotonicMs: cluster.nowMs + node.config.storeHeartbeatMs };
    for (const [, diskBytes] of rounds) {
      Object.assign(node.disk, { capacity: () => diskBytes });
      const [stats] = step(state, now, node.tables, [{ type: "tick" }]).effects.flatMap((effect) =>
        effect.type === "ask_placement" && effect.call.method === "StoreHeartbeat"
          ? [effect.call.request.stats]
          : [],
      );
      const { capacity, usedSize, available } = stats!;
      assert.is(capacity, Math.min(capacityBytes || Infinity, diskBytes));
      assert.is(usedSize, node.disk.usedBytes);
      assert.is(available, Math.max(1, capacity - usedSize));
    }
  });
  await fc.assert(reports, { numRuns: 10 });
});

test.run();
