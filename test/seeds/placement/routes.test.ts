import * as assert from "uvu/assert";
import { inspect, storeStatuses } from "../../../engine/placement/admin/queries.ts";
import { SURVEY_PAGE_REGIONS } from "../../../engine/placement/calls/region.ts";
import { regions } from "../../../engine/placement/index.ts";
import type { Peer } from "../../../engine/protocol/gen/metapb.ts";
import { StoreStats } from "../../../engine/protocol/gen/pdpb.ts";
import type { GetMembersResponse, GetRegionResponse } from "../../../engine/protocol/gen/pdpb.ts";
import { withCurrentUrls } from "../../../server/node/member-urls.ts";
import type { MemberDirectory } from "../../../server/peers/member-directory.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, type Cluster, heartbeat } from "../../rig/placement/cluster.ts";
import { key, learner, regionOf, storeOf, voter } from "../../rig/placement/region-kit.ts";

const test = suite("placement/routes");

const peersOf = (id: number): Peer[] => [learner(id, 4), voter(id + 1, 1), voter(id + 2, 2)];
const LEFT = regionOf({ id: 10, end: "m", version: 2, confVer: 3, peers: peersOf(11) });
const RIGHT = regionOf({ id: 2, start: "m", version: 2, confVer: 3, peers: peersOf(21) });
const ALL_KEYS = { startKey: key(""), endKey: key("") };

/** Both regions are recorded in the catalog, and were led from store 1. */
function withTwoRegions(members: number): Cluster {
  const cluster = bootstrapped(members);
  for (const id of [2, 4]) cluster.call("PutStore", { store: storeOf(id) });
  for (const region of [LEFT, RIGHT]) heartbeat(cluster, { region, leader: region.peers[1]! });
  cluster.run(1000);
  return cluster;
}

function restart(cluster: Cluster, ids: readonly number[]): void {
  for (const id of ids) cluster.crash(id);
  for (const id of ids) cluster.start(id);
  cluster.leader();
}

/** The stores that all kinds of lookups name as leaders. */
function namedStores(cluster: Cluster): (number | undefined)[] {
  const byKey = { regionKey: key("x"), needBuckets: false };
  const scan = cluster.call("ScanRegions", { ...ALL_KEYS, limit: 0 });
  const batch = { ranges: [ALL_KEYS], limit: 0, needBuckets: false, containAllKeyRange: true };
  const query = { keys: [key("a")], prevKeys: [], ids: [2], needBuckets: false };
  const routes = [
    cluster.call("GetRegion", byKey),
    cluster.call("GetPrevRegion", byKey),
    cluster.call("GetRegionByID", { regionId: 10, needBuckets: false }),
    ...scan.regions,
    ...scan.leaders.map((leader) => ({ leader })),
    ...cluster.call("BatchScanRegions", batch).regions,
    ...cluster.call("QueryRegion", query).regionsById.values(),
  ];
  assert.is(routes.length, 11);
  return [...new Set(routes.map(({ leader }) => leader?.storeId))];
}

/** Sends a `GetRegion`. The result returns its answer, if there is one yet. */
function lookUp(cluster: Cluster, at: string): () => GetRegionResponse | undefined {
  const request = { header: cluster.header(), regionKey: key(at), needBuckets: false };
  const ticket = cluster.send(cluster.leader(), "GetRegion", request);
  return () => {
    const answer = cluster.answers.get(ticket);
    if (answer === undefined) return undefined;
    assert.ok(answer.type === "reply" && answer.reply.method === "GetRegion");
    return answer.reply.response;
  };
}

function storeReports(cluster: Cluster, storeId: number): void {
  const stats = StoreStats.make({ storeId });
  cluster.call("StoreHeartbeat", { stats, problems: [] } as never);
}

const EVENTS: Record<string, [members: number, restarted: (cluster: Cluster) => number[]]> = {
  "a restart of the leader": [3, (cluster) => [cluster.leader()]],
  "a restart of all members": [3, () => [1, 2, 3]],
  "a restart of a lone member": [1, () => [1]],
};

for (const [event, [members, restarted]] of Object.entries(EVENTS))
  test(`after ${event} every lookup names a voter, and operators see no leader`, () => {
    const cluster = withTwoRegions(members);
    restart(cluster, restarted(cluster));
    storeReports(cluster, 1);
    assert.equal(namedStores(cluster), [1]);
    const known = [...regions(cluster.stateOf(cluster.leader()))];
    assert.equal(
      known.map(({ leader }) => leader),
      [undefined, undefined],
    );
    const survey = cluster.call("ScanRegions", { ...ALL_KEYS, limit: SURVEY_PAGE_REGIONS });
    assert.equal(
      survey.leaders.map(({ id }) => id),
      [0, 0],
    );
    assert.ok(survey.regions.every(({ leader }) => leader?.storeId === 1));
  });

test("a lookup names the voter whose store is known to run, until the leader reports", () => {
  const cluster = withTwoRegions(1);
  restart(cluster, [1]);
  for (const store of [2, 4]) storeReports(cluster, store);
  assert.equal(namedStores(cluster), [2]);
  for (const region of [LEFT, RIGHT]) heartbeat(cluster, { region, leader: region.peers[1]! });
  assert.equal(namedStores(cluster), [1]);
});

test("GetRegion waits for the new region of a split, and delays no other lookup", () => {
  const cluster = bootstrapped();
  heartbeat(cluster, { region: RIGHT, leader: RIGHT.peers[1]! });
  const missing = lookUp(cluster, "a");
  const present = lookUp(cluster, "x");
  cluster.run(100);
  assert.is(missing(), undefined);
  assert.is(present()?.region?.id, RIGHT.id);
  heartbeat(cluster, { region: LEFT, leader: LEFT.peers[2]! });
  assert.equal(missing()?.leader, LEFT.peers[2]);
});

test("a region that stays missing is answered as not found", () => {
  const cluster = bootstrapped();
  heartbeat(cluster, { region: RIGHT, leader: RIGHT.peers[1]! });
  const answer = lookUp(cluster, "a");
  cluster.run(700);
  assert.is(answer()?.header?.error, undefined);
  assert.ok(answer() !== undefined && answer()?.region === undefined);
});

test("a region without a quorum hides a running store's count of leaders only for 20 s", () => {
  const cluster = withTwoRegions(1);
  restart(cluster, [1]);
  heartbeat(cluster, { region: LEFT, leader: LEFT.peers[1]! });
  storeReports(cluster, 1);
  const known = () =>
    storeStatuses(inspect(cluster.stateOf(1), { monotonicMs: cluster.nowMs + 7_777, wallMs: 0 })!)
      .filter(({ isLoadKnown }) => isLoadKnown)
      .map(({ store, load }) => [store.id, load.leaders]);
  assert.equal(known(), []);
  cluster.run(20_000);
  assert.equal(known(), [[1, 1]]);
});

test("the parts of a reported split have a leader although their parent had none", () => {
  const cluster = bootstrapped();
  cluster.call("ReportBatchSplit", { regions: [LEFT, RIGHT] });
  assert.equal(namedStores(cluster), [1]);
});

function membersFrom(cluster: Cluster, id: number): GetMembersResponse {
  const answer = cluster.ask(id, "GetMembers", { header: undefined });
  assert.ok(answer.type === "reply" && answer.reply.method === "GetMembers");
  return answer.reply.response;
}

function assertNoLeader({ header, leader }: GetMembersResponse): void {
  assert.is(header?.error?.message, "no leader is elected");
  assert.ok(header!.clusterId > 0n);
  assert.equal([leader?.memberId, leader?.clientUrls], [0n, []]);
}

test("a member without a leader answers with an error, an empty leader and all members", () => {
  const cluster = withTwoRegions(3);
  for (const id of [1, 2]) cluster.crash(id);
  cluster.run(10_000);
  assertNoLeader(membersFrom(cluster, 3));
  assert.is(membersFrom(cluster, 3).members.length, 3);
});

test("a client is given no member whose client URLs are unknown", () => {
  const cluster = withTwoRegions(3);
  const leader = cluster.leader();
  const completed = (unknown: number): GetMembersResponse => {
    const directory: Pick<MemberDirectory, "peerUrls" | "clientUrls"> = {
      peerUrls: ({ peerUrls }) => peerUrls,
      clientUrls: (name) => (["", `pd-${unknown}`].includes(name) ? [] : [`http://${name}:1`]),
    };
    const reply = { method: "GetMembers", response: membersFrom(cluster, leader) } as const;
    return withCurrentUrls(reply, directory as MemberDirectory) as GetMembersResponse;
  };
  const withoutFollower = completed((leader % 3) + 1);
  assert.equal(
    withoutFollower.members.map(({ clientUrls }) => clientUrls.length),
    [1, 1],
  );
  assert.equal(withoutFollower.leader?.clientUrls, [`http://pd-${leader}:1`]);
  assertNoLeader(completed(leader));
});

test.run();
