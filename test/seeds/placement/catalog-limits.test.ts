/** What PD stores is bounded, each item and in total, and a catalog above a limit can shrink. */
import * as assert from "uvu/assert";
import { V1_WITH_TTL, V1_WITHOUT_TTL } from "../../../engine/base/keyspace.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { PeerId, Ticket } from "../../../engine/base/ids.ts";
import { createWire } from "../../../engine/base/wire.ts";
import { encodeChunk } from "../../../engine/placement/catalog/catalog-codec.ts";
import type { Catalog } from "../../../engine/placement/catalog/catalog.ts";
import * as limits from "../../../engine/placement/limits.ts";
import { MAX_SPLIT_KEY_BYTES } from "../../../engine/placement/policy/validate.ts";
import { size } from "../../../engine/placement/catalog/registry.ts";
import { type Barrier, NEVER } from "../../../engine/placement/safe-point.ts";
import { withKeyspace } from "../../../engine/placement/keyspaces/keyspaces.ts";
import { applyPolicy } from "../../../engine/placement/catalog/policy.ts";
import { policyTuple } from "../../../engine/placement/policy/codec.ts";
import type { PolicyChange } from "../../../engine/placement/policy/policy.ts";
import { policyBytes } from "../../../engine/placement/catalog/policy-size.ts";
import { KeyspaceMeta } from "../../../engine/protocol/gen/keyspacepb.ts";
import * as pd from "../../../engine/protocol/gen/pdpb.ts";
import { suite } from "../../harness.ts";
import { type Answer, bootstrapped, type Cluster } from "../../rig/placement/cluster.ts";
import { key, regionOf, storeOf, voter } from "../../rig/placement/region-kit.ts";

const test = suite("placement/catalog limits");

/** Changes the catalog as if an earlier release had stored it. */
function preload(cluster: Cluster, change: (catalog: Catalog) => Catalog): void {
  const state = cluster.stateOf(1);
  cluster.node(1).state = { ...state, catalog: change(state.catalog) };
}

function errorOf(answer: Answer): string {
  if (answer.type !== "reply") return answer.message;
  const { response } = answer.reply as { response: { header?: pd.ResponseHeader } };
  return response.header?.error?.message ?? "";
}

const barriersOf = (count: number, changes: Partial<Barrier> = {}): Barrier[] =>
  Array.from({ length: count }, (_, i) => ({
    id: `b${i}`,
    timestamp: 1n,
    expiresAt: NEVER,
    global: false,
    ...changes,
  }));

function withBarriers(barriers: readonly Barrier[]): Cluster {
  const cluster = bootstrapped();
  preload(cluster, (catalog) => ({ ...catalog, safePoints: { ...catalog.safePoints, barriers } }));
  return cluster;
}

const barrierRequest = (cluster: Cluster, barrierId: string): pd.SetGCBarrierRequest =>
  pd.SetGCBarrierRequest.make({
    header: cluster.header(),
    barrierId,
    barrierTs: 1n,
    ttlSeconds: 60n,
  });

const setBarrier = (cluster: Cluster, id: string): string =>
  errorOf(cluster.ask(1, "SetGCBarrier", barrierRequest(cluster, id)));

function answersTo(cluster: Cluster, tickets: readonly number[]): string[] {
  cluster.until(() => tickets.every((ticket) => cluster.answers.has(ticket)));
  return tickets.map((ticket) => errorOf(cluster.answers.get(ticket)!));
}

test("a long barrier name is refused without a log entry, unless it is stored already", () => {
  const long = "é".repeat(513);
  const cluster = withBarriers(barriersOf(1, { id: `${long}!` }));
  cluster.run(100);
  const before = cluster.stateOf(1).applied;
  assert.match(setBarrier(cluster, long), "may have 1024 bytes");
  const serviceId = new TextEncoder().encode(long);
  const service = cluster.call("UpdateServiceGCSafePoint", { serviceId, ttl: 9n, safePoint: 1n });
  assert.match(service.header?.error?.message ?? "", "may have 1024 bytes");
  assert.is(cluster.stateOf(1).applied, before);
  assert.is(setBarrier(cluster, long.slice(1)) + setBarrier(cluster, `${long}!`), "");
  cluster.call("DeleteGCBarrier", { keyspaceScope: undefined, barrierId: `${long}!` });
  assert.is(cluster.stateOf(1).catalog.safePoints.barriers.length, 1);
});

test("concurrent calls do not pass the limit of barriers together", () => {
  const cluster = withBarriers(barriersOf(limits.MAX_SCOPE_BARRIERS - 2));
  const tickets = ["w", "x", "y", "b0"].map((id) =>
    cluster.send(1, "SetGCBarrier", barrierRequest(cluster, id)),
  );
  assert.equal(
    answersTo(cluster, tickets).map((error) => error.slice(0, 12)),
    ["", "", "at most 4096", ""],
  );
  const full = withBarriers(barriersOf(limits.MAX_GLOBAL_BARRIERS, { global: true }));
  const refused = full.ask(1, "SetGlobalGCBarrier", barrierRequest(full, "x"));
  assert.match(errorOf(refused), "at most 256 global");
});

test("watches leave a quarter of the barriers to backups and others", () => {
  const cluster = withBarriers(barriersOf((3 * limits.MAX_SCOPE_BARRIERS) / 4 - 1));
  assert.is(setBarrier(cluster, "watch-a"), "");
  for (const id of ["watch-b", "user/app/watch-b"])
    assert.match(setBarrier(cluster, id), "a watch gets no barrier while there are 3072");
  assert.is(setBarrier(cluster, "watch-a") + setBarrier(cluster, "rutile-log-1"), "");
});

test("the barriers of all keyspaces are limited in total", () => {
  const cluster = withBarriers([]);
  const barriers = barriersOf(limits.MAX_SCOPE_BARRIERS);
  preload(cluster, (catalog) => {
    let { keyspaces } = catalog;
    for (const id of [1, 2, 3, 4]) {
      const safePoints = { ...catalog.safePoints, barriers: barriers.slice(id === 1 ? 1 : 0) };
      const meta = KeyspaceMeta.make({ name: `k${id}` });
      keyspaces = withKeyspace(keyspaces, { id, meta, revision: 1, safePoints });
    }
    return { ...catalog, keyspaces };
  });
  assert.is(setBarrier(cluster, "last"), "");
  assert.match(setBarrier(cluster, "more"), "at most 16384");
});

test("a member whose name and URLs are too long does not join", () => {
  const cluster = bootstrapped();
  preload(cluster, (catalog) => ({ ...catalog, level: LATEST_LEVEL }));
  const peersAfterJoin = (bytes: number): number => {
    const address = {
      name: "n".repeat(bytes - limits.textBytes(["", "p", "c"])),
      peerUrls: ["p"],
      clientUrls: ["c"],
      joined: true,
    };
    const message = { type: "hello", directory: 7, founder: 0, peers: [], address } as const;
    cluster.node(1).inputs.push({ type: "received", from: PeerId(2), message });
    cluster.isolated.add(2);
    cluster.run(200);
    return cluster.stateOf(1).catalog.peers.length;
  };
  assert.is(peersAfterJoin(limits.MAX_MEMBER_BYTES + 1), 1);
  assert.match(cluster.logs.join(), "its name and URLs are too long");
  assert.is(peersAfterJoin(limits.MAX_MEMBER_BYTES), 2);
});

test("no ids for a split are issued at the limit of regions", () => {
  const cluster = bootstrapped();
  const askAt = (length: number): string => {
    const state = cluster.stateOf(1);
    const { registry } = state.leadership!;
    const counted = { ...registry, byStart: { ...registry.byStart, size: length } };
    cluster.node(1).state = { ...state, leadership: { ...state.leadership!, registry: counted } };
    const region = regionOf({ id: 2, peers: [voter(3, 1)] });
    const request = pd.AskBatchSplitRequest.make({
      header: cluster.header(),
      region,
      splitCount: 1,
    });
    return errorOf(cluster.ask(1, "AskBatchSplit", request));
  };
  assert.is(askAt(limits.MAX_REGIONS - 1), "");
  assert.match(askAt(limits.MAX_REGIONS), "limit of 1048576 regions");
});

test("regions with large keys are recorded in entries of about 1 MiB", () => {
  const cluster = bootstrapped();
  const border = (i: number): string => String(i).padEnd(200_000, "k");
  const regions = Array.from({ length: 8 }, (_, i) =>
    regionOf({ id: 10 + i, start: border(i), end: border(i + 1), version: 2 }),
  );
  const recorded = new Set<number>();
  cluster.send(1, "ReportBatchSplit", { header: cluster.header(), regions });
  cluster.until(() => recorded.add(size(cluster.stateOf(1).catalog.regions)).has(8));
  assert.equal([...recorded], [1, 3, 6, 8]);
});

test("expired barriers make room although no safe point advances", () => {
  const cluster = withBarriers(barriersOf(limits.MAX_SCOPE_BARRIERS, { expiresAt: 0 }));
  assert.is(setBarrier(cluster, "new"), "");
  const { barriers, transaction } = cluster.stateOf(1).catalog.safePoints;
  assert.equal([barriers.map(({ id }) => id), transaction], [["new"], 0n]);
});

test("a new store is refused if its enable-ttl differs from that of the stores that state one", () => {
  for (const [first, other, message] of [
    [V1_WITH_TTL, V1_WITHOUT_TTL, "storage.enable-ttl = false, the cluster has true"],
    [V1_WITHOUT_TTL, V1_WITH_TTL, "storage.enable-ttl = true, the cluster has false"],
  ] as const) {
    const cluster = bootstrapped();
    const put = (id: number, apiVersion: number): string =>
      cluster.call("PutStore", { store: storeOf(id, { apiVersion }) }).header?.error?.message ?? "";
    assert.is(put(2, first), "");
    assert.match(put(3, other), message);
    assert.is(put(4, first), "");
    assert.is(put(5, 0), "", "a store of an earlier release");
    assert.is(put(5, other), "", "a known store after its upgrade");
  }
});

test("stores are bounded in size and number, and a known one always registers again", () => {
  const cluster = bootstrapped();
  const put = (id: number, changes = {}): string =>
    cluster.call("PutStore", { store: storeOf(id, changes) }).header?.error?.message ?? "";
  const large = { deployPath: "p".repeat(limits.MAX_STORE_BYTES) };
  assert.match(put(2, large), "may have 32768 bytes");
  assert.match(put(2, { version: `8.5.0-${"a".repeat(300)}` }), "256 bytes each");
  const storesOf = (count: number, changes = {}): void =>
    preload(cluster, (catalog) => ({
      ...catalog,
      stores: Array.from({ length: count }, (_, i) => storeOf(i + 1, changes)),
    }));
  storesOf(200, large);
  assert.match(put(201), "all stores may have 4194304 bytes");
  assert.is(put(1, { ...large, version: "8.5.10" }) + put(2), "");
  const labels = [{ key: "zone", value: "a" }];
  const change = { type: "set_store_labels", store: 2, labels, replace: false } as const;
  assert.match(
    errorOf(cluster.order(1, { type: "change_policy", changes: [change] })),
    "all stores",
  );
  storesOf(limits.MAX_STORES - 1);
  const header = cluster.header();
  const tickets = [5000, 5001].map((id) =>
    cluster.send(1, "PutStore", { header, store: storeOf(id) }),
  );
  assert.equal(
    answersTo(cluster, tickets).map((error) => error.slice(0, 12)),
    ["", "at most 4096"],
  );
});

/** Label rules of about 128 KiB each. */
function labelRules(first: number, count: number): PolicyChange {
  const set = Array.from({ length: count }, (_, i) => {
    const prefix = String(first + i)
      .padStart(4, "0")
      .padEnd(MAX_SPLIT_KEY_BYTES - 1, "k");
    return {
      id: `r${first + i}`,
      index: 0,
      labels: [{ key: "k", value: "v", ttlMs: 0, startMs: 0 }],
      ranges: [{ startKey: key(prefix), endKey: key(`${prefix}z`) }],
    };
  });
  return { type: "edit_label_rules", set, remove: [] };
}

test("the policy is bounded in total, pending changes count, and it can shrink from above", () => {
  const cluster = bootstrapped();
  const add = (first: number, count: number): void =>
    preload(cluster, (catalog) => applyPolicy(catalog, [labelRules(first, count)]) as Catalog);
  const change = (one: PolicyChange): string =>
    errorOf(cluster.order(1, { type: "change_policy", changes: [one] }));
  add(0, 126);
  const tickets = [200, 201].map((id) => {
    const order = { type: "change_policy", changes: [labelRules(id, 1)] } as const;
    cluster.node(1).inputs.push({ type: "admin", ticket: Ticket(id), order });
    return id;
  });
  const [first, second] = answersTo(cluster, tickets);
  assert.is(first, "");
  assert.match(second!, "may have 16777216 bytes in all");
  const { catalog } = cluster.stateOf(1);
  const wire = createWire();
  assert.ok(wire.encode(policyTuple(catalog.policy)).length <= policyBytes(catalog.policy));
  assert.ok(encodeChunk(catalog, undefined, 1, wire).bytes.length < limits.MAX_POLICY_BYTES);
  add(300, 5);
  assert.not.equal(change(labelRules(400, 1)), "");
  assert.is(change(labelRules(300, 1)), "");
  assert.is(change({ type: "evict_leader", store: 1, evict: true }), "");
  assert.is(change({ type: "edit_label_rules", set: [], remove: ["r0"] }), "");
});

test("the first chunk of any catalog within the limits fits a peer message", () => {
  const barriers = limits.MAX_SCOPE_BARRIERS * (limits.MAX_BARRIER_ID_BYTES + limits.ITEM_BYTES);
  const stores = limits.MAX_ALL_STORES_BYTES + limits.MAX_STORES * 2 * limits.MAX_VERSION_BYTES;
  const members = 256 * limits.MAX_MEMBER_BYTES;
  // The last item of a page: a region, an etcd key, an etcd event, and a keyspace with barriers.
  const pages = 2 * limits.MAX_REGION_KEY_BYTES + 4.5 * 2 ** 20 + barriers;
  assert.ok(barriers + stores + members + limits.MAX_POLICY_BYTES + pages < 48 * 2 ** 20);
});

test("requests with too many or too large items are refused", () => {
  const cluster = bootstrapped();
  const header = cluster.header();
  const huge = regionOf({ id: 9, start: "k".repeat(limits.MAX_REGION_KEY_BYTES + 1), version: 2 });
  const many = <T>(length: number, item: T): T[] => Array.from({ length }, () => item);
  const split = (splitKeys: string[]): Answer =>
    cluster.ask(
      1,
      "SplitRegions",
      pd.SplitRegionsRequest.make({ header, splitKeys: splitKeys.map(key) }),
    );
  const heartbeat = pd.RegionHeartbeatRequest.make({ header, region: huge, leader: huge.peers[0] });
  const cases: [Answer, string][] = [
    [cluster.ask(1, "RegionHeartbeat", heartbeat), "more than 1048576 bytes"],
    [cluster.ask(1, "ReportBatchSplit", { header, regions: [huge] }), "more than 1048576 bytes"],
    [
      cluster.ask(1, "ReportBatchSplit", { header, regions: many(4098, regionOf({ id: 9 })) }),
      "4097 regions",
    ],
    [
      cluster.ask(1, "QueryRegion", pd.QueryRegionRequest.make({ header, ids: many(65_537, 2) })),
      "65536 lookups",
    ],
    [split(["k".repeat(65_537)]), "a split key may have 65536 bytes"],
    [split(many(65, "k".repeat(65_536))), "4194304 bytes in all"],
  ];
  for (const [answer, expected] of cases) assert.match(errorOf(answer), expected);
});

test("removing a store that has no replacement is accepted with a warning", () => {
  const cluster = bootstrapped();
  for (const id of [2, 3, 4]) cluster.call("PutStore", { store: storeOf(id) });
  const remove = (store: number): [string, number] => [
    errorOf(cluster.order(1, { type: "set_store_state", store, state: "offline" })),
    cluster.logs.filter((line) => line.includes("too few stores would remain")).length,
  ];
  assert.equal(
    [remove(4), remove(3)],
    [
      ["", 0],
      ["", 1],
    ],
  );
});

test("an administrator's scatter is bounded, and reports its share and first failure", () => {
  const cluster = bootstrapped();
  const scatter = (regions: number[] | { start: Key; end: Key }): unknown => {
    const answer = cluster.order(1, { type: "scatter_regions", regions, group: "" });
    return (answer.type === "admin_done" && answer.scattered) || errorOf(answer);
  };
  assert.equal(scatter({ start: key("a"), end: key("") }), { percentage: 100, problem: undefined });
  assert.equal(scatter([2, 8, 9, 2]), { percentage: 50, problem: "region 8 not found" });
  assert.is(
    scatter(Array.from({ length: 16_385 }, () => 2)),
    "at most 16384 regions can be scattered at once",
  );
});

test.run();
