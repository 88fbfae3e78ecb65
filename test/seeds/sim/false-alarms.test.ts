/** Situations of a correct engine that a workload or a checker must accept. */
import { createHash } from "node:crypto";
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { Cluster, REPEATABLE } from "../../../client/core/routing/cluster.ts";
import {
  Assertion,
  DeleteRangeRequest,
  ImportRequest,
  KvPair,
  Mutation,
  RawBatchPutRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { PART_SCENARIOS } from "../../../scenarios/parts.ts";
import { seededDraws } from "../../../sim/base/decisions/decisions.ts";
import { tablesOf } from "../../../sim/checkers/named-tables.ts";
import { matches } from "../../../sim/checkers/protocol/match.ts";
import { checkRecords } from "../../../sim/checkers/record-audit.ts";
import { excessSpace, LOOSE } from "../../../sim/checkers/space.ts";
import { endpointsOf } from "../../../sim/kernel/endpoints.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { awaitSpaceBound } from "../../../sim/liveness/leaks.ts";
import { withoutGarbage } from "../../../sim/parts/storage/model.ts";
import { runSeed } from "../../../sim/run.ts";
import { byName } from "../../../sim/runs/scenario.ts";
import { Volume } from "../../../sim/workloads/backup/directory.ts";
import { markOf, simulatedRun } from "../../../sim/workloads/backup/host.ts";
import { takeLog } from "../../../sim/workloads/backup/keyspace-client.ts";
import { flashbackRange, flashBackTo } from "../../../sim/workloads/flashback.ts";
import { pdTerm } from "../../../sim/workloads/protocol/pd/topology.ts";
import type { Round } from "../../../sim/workloads/protocol/round.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { suite } from "../../harness.ts";
import { bytes, commitCall, prewriteCall } from "../../rig/store/calls.ts";
import { numberedKeys } from "../../rig/store/clients.ts";
import { violation } from "../../rig/sim/running.ts";
import { deletedParts } from "../../../sim/checkers/archiving.ts";
import { type Acknowledged, historiesOf } from "../../../sim/checkers/durability/acknowledged.ts";
import { lackOfCopy } from "../../../sim/checkers/durability/copies.ts";
import type { SyncedFiles } from "../../../sim/checkers/durability/synced-files.ts";
import { encodeTombstone } from "../../../engine/region/meta.ts";
import { Peer, Region } from "../../../engine/protocol/gen/metapb.ts";
import type { RegionId } from "../../../engine/base/ids.ts";
import { INITIAL_INDEX } from "../../../engine/region/split.ts";
import { stayingVoters } from "../../../sim/parts/scheduler/safety.ts";
import { NAMED_SCENARIOS } from "../../../scenarios/index.ts";

const test = suite("sim: false alarms");

test("the flashback workload keeps a committed transaction whose secondary is still locked", async () => {
  const simulated = new SimulatedCluster("flashback", 1);
  const { world } = simulated;
  await simulated.run(async (txn, ports) => {
    const cluster = new Cluster(ports, endpointsOf(world), "transactional");
    const backoff = new Backoff(ports, Infinity, undefined);
    const { start } = flashbackRange(world, "test");
    const [primaryLock, secondary] = [Key(`${start}1`), Key(`${start}2`)];
    const startTs = await txn.timestamp();
    for (const key of [primaryLock, secondary])
      await cluster.send(backoff, key, REPEATABLE, (context) =>
        prewriteCall(context, key, "v", startTs, { primaryLock }),
      );
    const commitTs = await txn.timestamp();
    await cluster.send(backoff, primaryLock, REPEATABLE, (context) =>
      commitCall(context, primaryLock, startTs, commitTs),
    );
    await flashBackTo({ world, name: "test", ports, cluster, txn }, await txn.timestamp());
    assert.is((await (await txn.snapshot()).batchGet([primaryLock, secondary])).length, 2);
  });
});

test("an import gives a long value back to the record that a range deletion has kept", async () => {
  const simulated = new SimulatedCluster("import", 1);
  const { world } = simulated;
  await simulated.run(async (txn, ports) => {
    const cluster = new Cluster(ports, endpointsOf(world), "transactional");
    const backoff = new Backoff(ports, Infinity, undefined);
    const [key, value, startTs] = [Key("k"), "v".repeat(300), await txn.timestamp()];
    await cluster.send(backoff, key, REPEATABLE, (context) =>
      prewriteCall(context, key, value, startTs),
    );
    const commitVersion = await txn.timestamp();
    await cluster.send(backoff, key, REPEATABLE, (context) =>
      commitCall(context, key, startTs, commitVersion),
    );
    await cluster.send(backoff, key, REPEATABLE, (context) => ({
      method: "KvDeleteRange",
      request: DeleteRangeRequest.make({ context, startKey: key, endKey: Key("l") }),
    }));
    assert.is(await txn.get(key), undefined);
    const mutations = [Mutation.make({ key, value: bytes(value) })];
    await cluster.send(backoff, key, REPEATABLE, (context) => ({
      method: "KvImport",
      request: ImportRequest.make({ context, mutations, commitVersion }),
    }));
    assert.is((await txn.get(key))?.length, value.length);
  });
  checkRecords(world);
  assert.is(violation(world), "none");
});

test("the check of disk space waits until an abandoned upload has expired", async () => {
  const simulated = new SimulatedCluster("upload", 1, { productionTimers: true });
  const { world } = simulated;
  await simulated.run(async (txn, ports) => {
    await txn.transaction((transaction) => transaction.put("k", "v"));
    const pairs = numberedKeys(100).map((key) =>
      KvPair.make({ key, value: bytes("v".repeat(500)) }),
    );
    const upload = { uuid: "0123456789abcdef", offset: 0, last: false };
    const backoff = new Backoff(ports, Infinity, undefined);
    await simulated.rawClusterOf(ports).send(backoff, pairs[0]!.key, REPEATABLE, (context) => ({
      method: "RawBatchPut",
      request: RawBatchPutRequest.make({ context, pairs, upload }),
    }));
  });
  const store = world.stores[0]!;
  assert.match(excessSpace(world, store, LOOSE) ?? "none", "bytes of tables");
  // It expires in 250 seconds, just after the limit for other garbage.
  const { imports } = store.state!;
  const uploads = imports.uploads.map((one) => ({ ...one, activeAt: one.activeAt - 350_000 }));
  store.state = { ...store.state!, imports: { ...imports, uploads } };
  await awaitSpaceBound(world);
  assert.is(violation(world), "none");
  assert.is(excessSpace(world, store, LOOSE), undefined);
});

/** Text that does not compress. */
const noise = (seed: string, length: number): string =>
  createHash("shake256", { outputLength: length }).update(seed).digest("base64").slice(0, length);

test("the check of disk space allows for the long bounds of tables, but not for garbage", async () => {
  const simulated = new SimulatedCluster("long bounds", 1, { productionTimers: true });
  const { world } = simulated;
  const store = world.stores[0]!;
  const write = (act: (raw: RawClient) => Promise<unknown>) =>
    simulated.run(async (_, ports) => {
      await act(new RawClient(simulated.rawClusterOf(ports)));
    });
  const keys = ["a", "b", "c", "d", "e", "f", "g", "h"].map((first) => first + noise(first, 8000));
  for (const key of keys) await write((raw) => raw.put(key, "v"));
  await runUntil(world, world.timeUs + 120_000_000);
  assert.ok(tablesOf(store).reduce((sum, { size }) => sum + size, 0) > 3 * keys.join("").length);
  assert.is(excessSpace(world, store), undefined);
  await write((raw) => raw.batchDelete(keys));
  assert.match(excessSpace(world, store, LOOSE) ?? "none", "for 0 bytes of live data");
});

test("the final log backup of a keyspace is not cancelled because it starts slowly", async () => {
  const simulated = new SimulatedCluster("slow start", 1);
  const { world } = simulated;
  await simulated.run(async (txn, ports) => {
    await txn.transaction((transaction) => transaction.put("k", "v"));
    const outcomeOf = (isFinal: boolean): Promise<string> => {
      const volume = new Volume();
      const newRun = () => {
        const run = simulatedRun(
          world,
          ports,
          volume,
          seededDraws(world.decisions, "t"),
          60,
          "final",
        );
        volume.beforeChange = () => ports.clock.sleep(2000, undefined);
        return run;
      };
      return takeLog(newRun, undefined, volume.directory("backup"), markOf(world), isFinal).then(
        (taken) => (taken === undefined ? "no backup" : "a backup"),
        String,
      );
    };
    assert.match(await outcomeOf(false), "cancelled");
    assert.is(await outcomeOf(true), "a backup");
  });
});

test("only the version that a missing value is reported with may depend on garbage", () => {
  const agrees = (assertion: Assertion, actualTs: bigint, expectedTs: bigint): boolean => {
    const reply = (ts: bigint) => ({
      errors: [{ assertionFailed: { assertion, existingStartTs: ts, existingCommitTs: ts } }],
    });
    const expected = reply(expectedTs);
    return matches(expected, withoutGarbage(reply(actualTs), expected, { safePoint: 10n }));
  };
  assert.ok(agrees(Assertion.Exist, 0n, 5n) && agrees(Assertion.Exist, 5n, 0n));
  assert.not(agrees(Assertion.Exist, 0n, 11n) || agrees(Assertion.Exist, 11n, 0n));
  assert.not(agrees(Assertion.NotExist, 0n, 5n) || agrees(Assertion.NotExist, 5n, 0n));
});

test("a new PD leader is noticed in a candidate's term, but a follower's crash excuses nothing", () => {
  const termOf = (...rafts: (readonly [string, number] | undefined)[]): string => {
    const members = rafts.map((one) => ({
      state: one && { raft: { role: one[0], term: one[1] } },
    }));
    return pdTerm({ world: { members } } as unknown as Round);
  };
  const before = termOf(["leader", 3], ["follower", 3], ["candidate", 4]);
  assert.is.not(termOf(["follower", 4], ["leader", 4], ["follower", 4]), before);
  assert.is(termOf(["leader", 3], undefined, ["follower", 4]), before);
});

test("a story of GC may follow one whose closed client has left a live lock", async () => {
  const result = await runSeed(byName(PART_SCENARIOS, "client-errors"), "3002", drain);
  assert.equal(result.missed, []);
  assert.is(result.violation?.text, undefined);
});

test("an ingestion is unknown only where its own step deletes its versions", async () => {
  const result = await runSeed(byName(PART_SCENARIOS, "rare-states"), "1303300043", drain);
  assert.is(result.violation?.text, undefined);
  const deletes = (cf: "write" | "lock", start: string, end: string) =>
    deletedParts(
      { operations: [{ type: "delete_range", cf, start: Key(start), end: Key(end) }] },
      { start: Key("c"), end: Key("e") },
    );
  assert.equal(deletes("write", "a", "d"), [{ start: "c", end: "d" }]);
  assert.equal(deletes("write", "d", ""), [{ start: "d", end: "e" }]);
  assert.equal(
    [deletes("write", "a", "c"), deletes("write", "e", ""), deletes("lock", "a", "")].flat(),
    [],
  );
});

test("a damaged store may exclude older peers of a new region, but not destroy its own", () => {
  const { world } = new SimulatedCluster("tombstones", 1);
  const region = Region.make({ id: 13, peers: [Peer.make({ id: 12, storeId: 6 })] });
  historiesOf(world).groups.set(13, { region } as Acknowledged);
  const lackWith = (peer: number, isDamaged: boolean, index: number = INITIAL_INDEX) => {
    const tombstone = encodeTombstone(
      { region: 13 as RegionId, peer, confVer: 0, version: 0 },
      world.wire,
    );
    const logs = new Map([[13, { base: 0, entries: [], tombstone }]]);
    const files = { owner: 6, logs, manifest: { applyStates: new Map() } };
    return lackOfCopy(world, files as unknown as SyncedFiles, 13, { index, term: 5 }, isDamaged);
  };
  assert.is(lackWith(11, true), undefined);
  assert.is(lackWith(11, true, INITIAL_INDEX + 1), "has not synced the entry");
  assert.is(lackWith(11, false), "has destroyed its replica");
  assert.is(lackWith(12, true), "has destroyed its replica");
});

test("the GC of short runs does not pass an upload that may still commit", async () => {
  const result = await runSeed(byName(PART_SCENARIOS, "rare-states"), "1303300124", drain);
  assert.is(result.violation?.text, undefined);
  assert.equal(result.missed, ["GC of short runs: no upload may still commit"]);
});

for (const [title, scenario, seed] of [
  ["a flashback may refuse a transaction's clean-up", "specification", "1303300003"],
  ["a heartbeat does not belong to another call's prewrite", "service", "1303300056"],
  ["a probe keeps the stores that an ordered change needs", "raft-groups", "1303300181"],
  ["a node writes no table before its identity", "mvcc-storage", "1303300036"],
  ["a node refuses an empty raw batch, as a store does", "mvcc-storage", "9"],
  ["a damaged replica may miss a merge and a split", "rare-states", "6265800078"],
  ["a leader may forget writes in the step in which it finds damage", "rare-states", "6265800257"],
] as const) {
  test(title, async () => {
    const result = await runSeed(byName(NAMED_SCENARIOS, scenario), seed, drain);
    assert.is(result.violation?.text, undefined);
  });
}

test("a store that is being removed may lead only in place of voters that the step demotes", () => {
  const steps = [
    { type: "change_roles", voters: [3, 5], learners: [4, 7] },
    { type: "transfer_leader", store: 5 },
  ] as const;
  const plan = { description: "", kind: "admin", priority: "urgent", steps } as const;
  assert.equal(stayingVoters([4, 5, 7], { plan, current: 0 }), [5]);
  assert.equal(stayingVoters([4, 5, 7], { plan, current: 1 }), [4, 5, 7]);
  assert.equal(stayingVoters([4, 5, 7], undefined), [4, 5, 7]);
});

test.run();
