/** The checks of stored bounds, clean-ups and causes, on a small cluster and falsified states. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { REPEATABLE } from "../../../client/core/routing/cluster.ts";
import { collect } from "../../../client/core/gc/collector.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { FeedGap, type Region } from "../../../engine/protocol/gen/metapb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { checkReplicaBounds } from "../../../sim/checkers/bounds/replicas.ts";
import { summaryProblem } from "../../../sim/checkers/bounds/tables.ts";
import { causeLog } from "../../../sim/checkers/client/causes.ts";
import { unloggedFaults } from "../../../sim/checkers/client/ended-transactions.ts";
import { tablesOf } from "../../../sim/checkers/named-tables.ts";
import { archiveOf, NEVER } from "../../../sim/checkers/version-archive.ts";
import { faultLog } from "../../../sim/cluster/fault-log.ts";
import { replicasOf } from "../../../sim/cluster/replicas.ts";
import type { World } from "../../../sim/kernel/world.ts";
import { libraryOf, withCalls } from "../../../sim/workloads/library.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { suite } from "../../harness.ts";
import { violation } from "../../rig/sim/running.ts";

const test = suite("sim/checkers: bounds and causes");

const TWO_PHASES = { asyncCommit: false, onePC: false };
const countOf = ({ checks }: World, check: string): number => checks.counts.get(check) ?? 0;

/** It has had a fault, which the checks of a calm run take as an excuse. */
function disturbed(): SimulatedCluster {
  const simulated = new SimulatedCluster("bounds", 1, { memtableBytes: 2000 });
  unloggedFaults(simulated.world).count += 1;
  return simulated;
}

/** A rollback then releases only its first key. */
const forgetting = (call: TikvCall): TikvCall =>
  call.method === "KVPessimisticRollback"
    ? { ...call, request: { ...call.request, keys: call.request.keys.slice(0, 1) } }
    : call;

async function split(world: World, ports: Ports, key: string): Promise<void> {
  const { cluster } = libraryOf(world, ports);
  await cluster.send(new Backoff(ports, 9000, undefined), Key(key), REPEATABLE, (context) => ({
    method: "SplitRegion",
    request: kv.SplitRegionRequest.make({ context, splitKeys: [Key(key)] }),
  }));
}

test("each bound of a table's summary covers its records", async () => {
  const simulated = disturbed();
  await simulated.run(async (txn) => {
    for (let i = 0; i < 30; i++) await txn.put("k", "v".repeat(100), { expireInMs: 60_000 });
  });
  assert.ok(countOf(simulated.world, "table bounds") > 0);
  const store = simulated.world.stores[0]!;
  const table = tablesOf(store).find(({ cf, entries }) => cf === "write" && entries > 1)!;
  const { oldestTs, newestTs, garbageTs, expiresAtMs } = table.summary!;
  const problem = (change: object): string =>
    summaryProblem(store.disk, { ...table, summary: { ...table.summary!, ...change } }) ?? "none";
  assert.is(problem({ oldestTs: 0n, newestTs: NEVER, garbageTs: 0n, expiresAtMs: 1 }), "none");
  assert.match(problem({ oldestTs: oldestTs + 1n }), "oldest timestamp");
  assert.match(problem({ newestTs: newestTs - 1n }), "newest timestamp");
  assert.match(problem({ garbageTs: garbageTs + 1n }), "garbage timestamp");
  for (const ms of [0, expiresAtMs + 1]) assert.match(problem({ expiresAtMs: ms }), "expiry");
});

test("a replica's bounds admit what GC has removed, also after a split", async () => {
  const simulated = disturbed();
  const { world } = simulated;
  const store = world.stores[0]!;
  await simulated.run(async (txn, ports) => {
    await txn.put("a", "1");
    await txn.delete("a");
    await ports.clock.sleep(1000, undefined);
    await collect(
      libraryOf(world, ports).cluster,
      { lifeTimeMs: 1, intervalMs: 1, longestMs: 1000 },
      undefined,
    );
    while (store.state!.gc.removed === 0) await ports.clock.sleep(100, undefined);
    await split(world, ports, "m");
  });
  assert.ok(countOf(world, "replica bounds") > 0);
  const replica = replicasOf(store).find(({ region }) => region.startKey === "")!;
  const verdict = (change: Partial<Region>, safePoint = store.state!.safePoint): string => {
    world.checks.violation = undefined;
    const region = { ...replica.region, ...change };
    checkReplicaBounds(world, store, { ...store.state!, safePoint }, { ...replica, region });
    return violation(world);
  };
  const { commitTs } = archiveOf(world).versionsOf("a").at(-1)!;
  assert.is(verdict({ collectedTs: commitTs }, Timestamp(commitTs)), "none");
  assert.match(verdict({}, Timestamp(commitTs - 1n)), 'but lacks "a"');
  assert.match(verdict({ collectedTs: commitTs - 1n }), 'but has removed "a"');

  const gap = { ...EVERYWHERE, end: Key("b"), atUs: 0, isCertain: true, isRecorded: true };
  archiveOf(world).gaps.push({ ...gap, addedAt: 7n });
  const listing = (ts: bigint): string => verdict({ feedGaps: [FeedGap.make({ ts })] });
  assert.equal([listing(0n), listing(8n)], ["none", "none"]);
  for (const text of [listing(6n), verdict({})]) assert.match(text, "lists no gap");
});

test("the leader of a new region covers the timestamps before its election", async () => {
  const simulated = disturbed();
  await simulated.run(async (txn, ports) => {
    await txn.get("a");
    await txn.timestamp();
    await split(simulated.world, ports, "m");
    await ports.clock.sleep(2000, undefined);
  });
  assert.is(countOf(simulated.world, "synced max_ts"), 2);
});

test("a commit across splits repeats nothing and leaves no lock", async () => {
  const simulated = disturbed();
  const { world } = simulated;
  await simulated.run(async (_, ports) => {
    await split(world, ports, "m");
    await ports.clock.sleep(2000, undefined);
    const splits = new Map(Object.entries({ KvPrewrite: "n", KvCommit: "o" }));
    const tikv: Ports["transport"]["tikv"] = async (address, call, options) => {
      const at = splits.get(call.method);
      const isLast = call.method !== "KvPrewrite" || call.request.mutations[0]!.key === "z";
      if (isLast && splits.delete(call.method)) await split(world, ports, at!);
      return ports.transport.tikv(address, call, options);
    };
    const txn = simulated.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
    await txn.transaction((t) => t.put("a", "1").then(() => t.put("z", "1")), TWO_PHASES);
    await ports.clock.sleep(2000, undefined);
  });
  assert.equal([countOf(world, "retries"), countOf(world, "released locks")], [1, 1]);
});

test("a rollback that leaves a lock is rejected, also after a fault", async () => {
  for (const calls of [["ab"], ["abcde"], ["abcde", "f"]]) {
    const simulated = disturbed();
    const running = simulated.run(async (_, ports) => {
      const t = await simulated.clientOf(withCalls(ports, forgetting)).begin({ pessimistic: true });
      for (const keys of calls) await t.lockKeys(keys.split(""));
      await t.rollback();
      await ports.clock.sleep(500, undefined);
    });
    assert.match(await running.then(() => "accepted", String), /released locks: .* lock on "b"/);
  }
});

test("a rollback that leaves a lock is rejected also after a refused batch of locks", async () => {
  const simulated = disturbed();
  const running = simulated.run(async (txn, ports) => {
    const rival = await txn.begin({ pessimistic: true });
    await rival.lockKeys(["e"]);
    const t = await simulated.clientOf(withCalls(ports, forgetting)).begin({ pessimistic: true });
    const locking = t.lockKeys(["a", "b", "c", "d", "e"]);
    await ports.clock.sleep(500, undefined);
    await rival.rollback();
    await locking;
    await t.rollback();
    await ports.clock.sleep(500, undefined);
  });
  assert.match(await running.then(() => "accepted", String), /released locks: .* lock on "b"/);
});

test("a flashback excuses a lock only if it has refused the clean-up of that transaction", async () => {
  const verdict = (closed: string): Promise<string> => {
    const simulated = disturbed();
    const { world } = simulated;
    const running = simulated.run(async (txn, ports) => {
      await split(world, ports, "m");
      const t = await simulated.clientOf(withCalls(ports, forgetting)).begin({ pessimistic: true });
      await t.lockKeys(["a", "b"]);
      const fields = {
        startKey: Key(closed),
        endKey: Key(`${closed}z`),
        version: await txn.timestamp(),
        startTs: await txn.timestamp(),
      };
      const { cluster } = libraryOf(world, ports);
      await cluster.send(
        new Backoff(ports, 9000, undefined),
        Key(closed),
        REPEATABLE,
        (context) => ({
          method: "KvPrepareFlashbackToVersion",
          request: kv.PrepareFlashbackToVersionRequest.make({ context, ...fields }),
        }),
      );
      await t.rollback();
      await ports.clock.sleep(500, undefined);
    });
    return running.then(() => "accepted", String);
  };
  assert.is(await verdict("c"), "accepted");
  assert.match(await verdict("x"), /released locks: .* lock on "b"/);
});

test("ended transactions are judged again once the cluster has recovered from a fault", async () => {
  const verdict = (type: string, afterMs: number): Promise<string> => {
    const simulated = new SimulatedCluster("resumed", 1, {}, ["released locks"]);
    const { world } = simulated;
    faultLog(world).push({ event: { type }, fromUs: 0, toUs: 1 });
    const running = simulated.run(async (txn, ports) => {
      await ports.clock.sleep(afterMs, undefined);
      const t = await simulated.clientOf(withCalls(ports, forgetting)).begin({ pessimistic: true });
      await t.lockKeys(["a", "b"]);
      await t.rollback();
      await ports.clock.sleep(2500, undefined);
      await txn.put("b", "1", { pessimistic: true });
    });
    return running.then(() => "accepted", String);
  };
  assert.is(await verdict("crash", 5000), "accepted");
  assert.match(await verdict("crash", 11_000), "a client still waits for it");
  assert.is(await verdict("clock_step", 11_000), "accepted");
});

test("only what happens to a call's own keys meanwhile is a cause", async () => {
  const simulated = disturbed();
  const { world } = simulated;
  const log = causeLog(world);
  await simulated.run(async (txn, ports) => {
    await txn.put("a", "1", TWO_PHASES);
    const causes = log.fromNow(world.servers.length);
    const found = (key: string): boolean[] => [
      causes.mayHaveLostLock((one) => one === key),
      causes.hasMetWrite((one) => one === key),
    ];
    const t = await txn.begin({ pessimistic: true });
    await t.put("a", "2");
    assert.equal(found("a"), [false, false]);
    const { unknown } = archiveOf(world);
    unknown.push({ ...EVERYWHERE, start: encodeKey(Key("b")) });
    assert.equal(found("a"), [false, false]);
    unknown.push(EVERYWHERE);
    assert.equal(found("a"), [true, false]);
    unknown.length = 0;
    await split(world, ports, "m");
    assert.equal(found("a"), [true, false]);
    await t.commit();
    await t.settled();
    assert.equal([...found("a"), ...found("b")], [true, true, false, false]);
  });
});

test.run();
