/** Members and stores whose directories were restored from older copies, or cloned. */
import { equal, is, match, ok } from "uvu/assert";
import { describeProblems, INCONSISTENT } from "../../../engine/base/problems.ts";
import { composeTimestamp, physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import { etcdOf } from "../../../engine/placement/etcd/gc-keys.ts";
import { rebuildCatalog, surveyOf } from "../../../engine/placement/recovery/rebuild.ts";
import {
  LeaseGrantRequest,
  PutRequest,
  TxnRequest,
} from "../../../engine/protocol/gen/etcdserverpb.ts";
import {
  StoreHeartbeatRequest,
  type StoreHeartbeatResponse,
  StoreStats,
  TsoRequest,
} from "../../../engine/protocol/gen/pdpb.ts";
import {
  RebuiltCatalog,
  StoreEvidence,
  StoreInventory,
} from "../../../engine/protocol/gen/recoverypb.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { buildTag, LATEST_LEVEL } from "../../../engine/base/features.ts";
import type { Store } from "../../../engine/protocol/gen/metapb.ts";
import { suite } from "../../harness.ts";
import { Cluster } from "../../rig/placement/cluster.ts";
import { regionOf, storeOf, voter } from "../../rig/placement/region-kit.ts";
import { inspect } from "../../../engine/placement/admin/queries.ts";
import { overviewOf } from "../../../server/dashboard/overview.ts";

const test = suite("placement/old-copies");

const STORE: Store = { ...storeOf(1), gitHash: buildTag(LATEST_LEVEL), startTimestamp: 100 };
const REGION = regionOf({ id: 2, peers: [voter(3, 1)] });

function started(size: number, config = {}): Cluster {
  const cluster = new Cluster(size, 1, config);
  cluster.call("AllocID", { count: 3 });
  cluster.call("Bootstrap", { store: STORE, region: REGION });
  cluster.until(() => leading(cluster).catalog.level === LATEST_LEVEL);
  return cluster;
}

const leading = (cluster: Cluster): ReturnType<Cluster["stateOf"]> =>
  cluster.stateOf(cluster.leader());

/** Copies the directories of these members. The result puts the copies back. */
function copy(cluster: Cluster, ids: readonly number[]): () => void {
  const copies = ids.map((id) => cluster.node(id).disk.clone());
  return () => {
    for (const [i, id] of ids.entries()) {
      cluster.crash(id);
      cluster.node(id).disk.restore(copies[i]!);
    }
    for (const id of ids) cluster.start(id);
  };
}

function report(cluster: Cluster, evidence: Partial<StoreEvidence>): StoreHeartbeatResponse {
  const request = StoreHeartbeatRequest.make({
    stats: StoreStats.make({ storeId: 1, startTime: 100 }),
    evidence: StoreEvidence.make({ address: STORE.address, maxId: 3, synced: true, ...evidence }),
  });
  return cluster.call("StoreHeartbeat", request);
}

const newId = (cluster: Cluster, count = 1): number => cluster.call("AllocID", { count }).id;
const newLease = (cluster: Cluster): bigint =>
  cluster.call("LeaseGrant", LeaseGrantRequest.make({ ttl: 60 })).id;
const newRevision = (cluster: Cluster): number =>
  cluster.call(
    "Txn",
    TxnRequest.make({
      success: [{ request: { case: "requestPut", value: PutRequest.make({ key: "k" as Key }) } }],
    }),
  ).header!.revision;

function newTimestamp(cluster: Cluster): bigint {
  const { physical, logical } = cluster.call("Tso", TsoRequest.make({ count: 1 })).timestamp!;
  return composeTimestamp(physical, logical);
}

const isNoticed = (cluster: Cluster): boolean =>
  cluster.logs.some((line) => line.endsWith(INCONSISTENT));

for (const ids of [[1], [1, 2, 3]]) {
  test(`${ids.length} restored members repeat no id or lease before any store reports`, () => {
    const cluster = started(ids.length);
    const restore = copy(cluster, ids);
    const issued = { id: 0, leases: new Set<bigint>() };
    for (let round = 0; round < 3; round++) {
      ok(newId(cluster) > issued.id);
      issued.leases.add(newLease(cluster));
      issued.id = newId(cluster, 20_000);
      cluster.run(4000);
      restore();
    }
    is(issued.leases.size, 3);
  });
}

test("a store's heartbeat raises ids, timestamps, revisions and the safe point, once", () => {
  const cluster = started(1);
  const restore = copy(cluster, [1]);
  cluster.run(8000);
  const lost = {
    id: newId(cluster, 100_000),
    ts: newTimestamp(cluster),
    revision: newRevision(cluster),
  };
  const evidence = { mark: report(cluster, {}).mark, maxId: lost.id, txnSafePoint: lost.ts };
  // A machine's snapshot brings its clock back too.
  cluster.node(1).wallOffsetMs = -8000;
  restore();
  const { mark } = report(cluster, evidence);
  ok(isNoticed(cluster));
  const { catalog, problems } = leading(cluster);
  match(describeProblems(problems, cluster.clock(cluster.node(1))).join(), "older copy");
  is(catalog.safePoints.transaction, lost.ts);
  ok(etcdOf(catalog).compacted > lost.revision);
  ok(newId(cluster) > lost.id);
  ok(newTimestamp(cluster) > lost.ts);
  const revision = newRevision(cluster);
  is(report(cluster, { ...evidence, mark }).mustRegister, false);
  is(newRevision(cluster), revision + 1);
});

const HOUR_MS = 3_600_000;
const oracleMs = (cluster: Cluster): number => physicalOf(Timestamp(newTimestamp(cluster)));

/** Registers as a store does after its start, and returns by how much that moves the oracle. */
function register(cluster: Cluster, evidence: Partial<StoreEvidence>): number {
  const before = oracleMs(cluster);
  const request = { store: STORE, evidence: StoreEvidence.make({ maxId: 3, ...evidence }) };
  const first = cluster.call("PutStore", request);
  const { header, mustRegister } = first.mustRegister ? cluster.call("PutStore", request) : first;
  equal([header?.error, mustRegister], [undefined, false]);
  return oracleMs(cluster) - before;
}

test("a store registers only once the oracle and the safe point are above its lost timestamps", () => {
  const cluster = started(1);
  const issuedMs = oracleMs(cluster) + 48 * HOUR_MS;
  register(cluster, { issuedMs, commitsEndMs: issuedMs + 1500 });
  ok(isNoticed(cluster));
  ok(oracleMs(cluster) >= issuedMs + 1500);
  ok(leading(cluster).catalog.safePoints.transaction >= composeTimestamp(issuedMs + 1500, 0));
});

test("commits alone move the oracle above them, and end no transaction", () => {
  const cluster = started(1);
  const commitsEndMs = oracleMs(cluster) + 800;
  register(cluster, { commitsEndMs });
  is(oracleMs(cluster), commitsEndMs);
  equal([isNoticed(cluster), leading(cluster).catalog.safePoints.transaction], [false, 0n]);
});

test("an unconfirmed commit moves the oracle only after a restore, and stops no other cluster", () => {
  for (const [isRestored, aheadMs, moves] of [
    [false, HOUR_MS, false],
    [true, HOUR_MS, true],
    [false, 25 * HOUR_MS, false],
  ] as const) {
    const cluster = started(1);
    const restore = copy(cluster, [1]);
    cluster.run(8000);
    const { mark } = report(cluster, {});
    cluster.run(4000);
    if (isRestored) restore();
    const movedMs = register(cluster, { mark, unconfirmedEndMs: oracleMs(cluster) + aheadMs });
    ok(moves ? movedMs > aheadMs - 1000 : movedMs < 1000, `${movedMs} ms`);
    is(isNoticed(cluster), isRestored);
  }
});

test("an embedded database's oracle moves just above any commit, without other proof", () => {
  for (const aheadMs of [800, HOUR_MS, 48 * HOUR_MS]) {
    const cluster = started(1, { isEmbedded: true });
    const unconfirmedEndMs = oracleMs(cluster) + aheadMs;
    register(cluster, { unconfirmedEndMs });
    const beyondMs = oracleMs(cluster) - unconfirmedEndMs;
    ok(beyondMs >= 0 && beyondMs < 1000, `${beyondMs} ms`);
    is(isNoticed(cluster), aheadMs > 1000);
  }
});

/** A restored PD, and the evidence of a store with an unconfirmed commit two days ahead. */
function restoredFarBehind() {
  const cluster = started(1);
  const restore = copy(cluster, [1]);
  cluster.run(8000);
  const { mark } = report(cluster, {});
  cluster.run(4000);
  restore();
  return { cluster, evidence: { mark, unconfirmedEndMs: oracleMs(cluster) + 48 * HOUR_MS } };
}

test("a restored PD and its next leader make a store wait whose commits are too far ahead", () => {
  const { cluster, evidence } = restoredFarBehind();
  const request = { store: STORE, evidence: StoreEvidence.make({ maxId: 3, ...evidence }) };
  for (let leader = 0; leader < 2; leader++) {
    cluster.call("PutStore", request);
    const { header, mustRegister } = cluster.call("PutStore", request);
    match(header?.error?.message ?? "accepted", /older copy.*rutile ctl recover-pd/);
    ok(mustRegister);
    ok(oracleMs(cluster) < evidence.unconfirmedEndMs - 47 * HOUR_MS);
    cluster.crash(1);
    cluster.start(1);
  }
  // Another store has logged the jump.
  register(cluster, { issuedMs: evidence.unconfirmedEndMs - 1000 });
  register(cluster, evidence);
  ok(oracleMs(cluster) >= evidence.unconfirmedEndMs);
});

test("a made-up commit stops no store that ran during a restore, or has written since", () => {
  const { cluster, evidence } = restoredFarBehind();
  ok(register(cluster, { ...evidence, synced: true }) < 1000);
  ok(register(cluster, { mark: evidence.mark }) < 1000);
  cluster.run(2000);
  oracleMs(cluster);
  ok(register(cluster, { ...evidence, mark: report(cluster, {}).mark }) < 1000);
});

test("a restart and a change of leader are not taken for a restore", () => {
  const cluster = started(3);
  for (let round = 0; round < 3; round++) {
    const evidence = { mark: report(cluster, {}).mark, maxId: newId(cluster) };
    const leader = cluster.leader();
    cluster.crash(leader);
    cluster.run(round * 3000);
    cluster.start(leader);
    report(cluster, evidence);
  }
  is(isNoticed(cluster), false);
});

test("one restored member of three catches up", () => {
  const cluster = started(3);
  const follower = (cluster.leader() % 3) + 1;
  const restore = copy(cluster, [follower]);
  const id = newId(cluster, 5000);
  cluster.run(2000);
  restore();
  cluster.until(() => cluster.stateOf(follower).catalog.nextId > id);
  ok(isNoticed(cluster));
});

test("a store on an older copy is refused, also by the next leader", () => {
  const cluster = started(3);
  const put = (directoryMark: number): string | undefined =>
    cluster.call("PutStore", { store: { ...STORE, directoryMark } }).header?.error?.message;
  report(cluster, { directoryMark: 2000 });
  match(put(1000)!, "older copy");
  cluster.run(6000);
  cluster.crash(cluster.leader());
  match(put(1000)!, "rutile ctl store remove 1 --lost");
  is(put(2000), undefined);
});

test("a report of expiry that a heartbeat has overtaken is accepted, and an older copy is not", () => {
  const cluster = started(1);
  report(cluster, { directoryMark: 2000 });
  const store = { ...STORE, directoryMark: 1000, hasExpiry: true };
  is(cluster.call("PutStore", { store }).header?.error, undefined);
  ok(!isNoticed(cluster));
  const registration = { store: { ...store, hasExpiry: false } };
  match(cluster.call("PutStore", registration).header?.error?.message ?? "", "older copy");
});

test("an overtaken report of expiry does not lower the recorded mark", () => {
  const cluster = started(3);
  const store = { ...STORE, directoryMark: 1000 };
  report(cluster, { directoryMark: 2000 });
  cluster.run(6000);
  cluster.call("PutStore", { store: { ...store, hasExpiry: true } });
  cluster.crash(cluster.leader());
  match(cluster.call("PutStore", { store }).header?.error?.message ?? "accepted", "older copy");
});

test("of two stores from one directory the earlier is told to stop", () => {
  const cluster = started(1);
  cluster.call("PutStore", { store: { ...STORE, address: "clone:20160", startTimestamp: 200 } });
  is(report(cluster, {}).supersededBy, "clone:20160");
});

test("health lists the problems of PD and those in a store's last heartbeat", async () => {
  const cluster = started(1);
  const problems = async (lines: readonly string[]): Promise<string> => {
    const stats = StoreStats.make({ storeId: 1 });
    cluster.call("StoreHeartbeat", StoreHeartbeatRequest.make({ stats, problems: lines }));
    const context = inspect(leading(cluster), cluster.clock(cluster.node(1)))!;
    return (await overviewOf(context, [])).health.problems.join("\n");
  };
  match(await problems(["a peer stays pending"]), "store 1: a peer stays pending");
  cluster.call("PutStore", { store: { ...STORE, id: 9 } });
  const later = await problems([]);
  match(later, "a store cannot register: store 9: duplicated store address");
  is(later.includes("stays pending"), false);
  cluster.call("PutStore", { store: { ...STORE, id: 10, address: "tenth:20160" } });
  match(await problems([]), "a store cannot register: store 9");
  cluster.call("PutStore", { store: { ...STORE, id: 9, address: "ninth:20160" } });
  is((await problems([])).includes("cannot register"), false);
});

test("recover-pd repeats no lease id and no revision", () => {
  const lost = started(1);
  const [lease, revision] = [newLease(lost), newRevision(lost)];
  const { clusterId } = lost.header();
  const latestMs = lost.clock(lost.node(1)).wallMs;
  const inventories = [
    StoreInventory.make({ clusterId, store: STORE, regions: [REGION], maxId: 3, latestMs }),
  ];
  const encoded = RebuiltCatalog.encode(
    rebuildCatalog(inventories, surveyOf(inventories), { id: 0, ms: 0 }),
  );
  const cluster = new Cluster(1, 2);
  cluster.until(() => leading(cluster).catalog.level === LATEST_LEVEL);
  cluster.order(1, { type: "rebuild_catalog", encoded });
  equal([newLease(cluster) > lease, newRevision(cluster) > revision], [true, true]);
});

test("a store that recover-pd did not ask is not held to another store's mark", () => {
  const store = { ...STORE, directoryMark: 2000 };
  const regions = [regionOf({ id: 2, peers: [voter(3, 1), voter(5, 4)] })];
  const inventories = [StoreInventory.make({ clusterId: 7n, store, regions, maxId: 5 })];
  const { stores } = rebuildCatalog(inventories, surveyOf(inventories), { id: 0, ms: 0 });
  equal(
    stores.map(({ id, directoryMark }) => [id, directoryMark]),
    [
      [1, 2000],
      [4, 0],
    ],
  );
});

test.run();
