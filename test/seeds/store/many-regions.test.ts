/** The work of a store follows its active regions, and clients do not delay its recovery. */
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import * as tree from "../../../engine/base/tree.ts";
import { leaseValid } from "../../../engine/raft/lease.ts";
import { isLeader } from "../../../engine/raft/query.ts";
import { applyStateOf } from "../../../engine/region/restore-snapshot.ts";
import { creditedRaft } from "../../../engine/region/support.ts";
import { isDrained, replicas, type StoreEffect } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { contextOf, getCall } from "../../rig/store/calls.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";
import type { Node } from "../../rig/store/harness.ts";

const test = suite("store: many regions");

const REGIONS = 300;
const KEYS = numberedKeys(REGIONS - 1);
/** The elections of so many regions take longer than an election timeout. */
const LONG_QUEUE = numberedKeys(899);
const TICK_MS = 50;

/** One store leads all regions. */
class Stores extends RunningCluster {
  readonly leader: Node;
  readonly followers: readonly [Node, Node];

  constructor(keys: readonly string[] = KEYS) {
    const hibernation = { idleMs: 2000, checkMs: 30_000 };
    super(3, { hibernation, resolveMs: 2000, freezeLogBytes: 1 << 30 }, LATEST_LEVEL);
    this.split(keys);
    this.run(5000);
    this.leader = this.leaderAt("a").node;
    this.followers = this.nodes.filter((node) => node !== this.leader) as [Node, Node];
  }

  /** The sum of `weigh` over the effects of each tick. `before` runs before each. */
  count(
    ms: number,
    weigh: (effect: StoreEffect) => number,
    before?: (tick: number) => void,
  ): number[] {
    const perform = this.perform.bind(this);
    const sums: number[] = [];
    this.perform = (node, effects) => {
      for (const effect of effects) sums[sums.length - 1]! += weigh(effect);
      perform(node, effects);
    };
    for (let tick = 0; tick < ms / TICK_MS; tick++) {
      sums.push(0);
      before?.(tick);
      this.run(TICK_MS);
    }
    this.perform = perform;
    return sums;
  }

  get(node: Node, key: string): void {
    this.ask(node, getCall(contextOf(this.replicaAt(node, key)), key, 1n));
  }

  /** Each start of a real store draws a new seed. */
  startAgain(node: Node): void {
    node.config = { ...node.config, seed: node.config.seed + 100 };
    this.start(node);
  }

  flush(key: string): void {
    this.put([key], "v".repeat(this.leader.config.memtableBytes));
    this.run(500);
  }
}

const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b, 0);
const leadersOn = ({ state }: Node): number =>
  replicas(state!).filter(({ raft }) => isLeader(raft)).length;
const applied = ({ state }: Node): number[] => replicas(state!).map((one) => one.applied);
const hibernatingOn = ({ state }: Node): number => state!.replicas.activity.hibernating.size;

const raftMessages = (type: string) => (effect: StoreEffect) =>
  Number(
    effect.type === "send" &&
      effect.message.type === "raft" &&
      effect.message.message.type === type,
  );
const polledRegions = (effect: StoreEffect): number =>
  effect.type === "send" && effect.message.type === "hibernate_request"
    ? effect.message.regions.length
    : 0;
const heartbeats = (effect: StoreEffect): number =>
  Number(effect.type === "ask_placement" && effect.call.method === "RegionHeartbeat");

test("a flush visits only the changed regions, and the manifest still describes all", () => {
  const stores = new Stores();
  const [node] = stores.followers;
  for (const key of ["a", "a", "a"]) stores.flush(key);
  const before = node.state!;
  stores.put(["z"]);
  stores.run(500);
  stores.flush("a");
  const after = node.state!;
  const untouched = new Set(replicas(before));
  assert.is(replicas(after).filter((replica) => !untouched.has(replica)).length, 2);
  assert.is(after.storage.tree.boundaries, before.storage.tree.boundaries);

  stores.split(["b"]);
  stores.flush("a");
  const { applyStates, boundaries } = node.state!.storage.tree;
  assert.is(boundaries.length, REGIONS);
  assert.equal(
    Array.from(tree.entries(applyStates), ([, one]) => one).filter(
      ({ applied: index }) => index > 0,
    ),
    replicas(node.state!).map((replica) => applyStateOf(stores, replica)),
  );
  const { log } = stores.replicaAt(node, "z").raft;
  assert.is(log.base, log.last, "a region that has become idle retains no entries");
});

test("leader checks and region heartbeats reach every region, a few in each tick", () => {
  const stores = new Stores();
  const polls = stores.count(30_000, polledRegions);
  assert.equal([sum(polls), Math.max(...polls)], [2 * REGIONS, 2 * 32]);
  const reports = stores.count(20_000, heartbeats);
  assert.equal([sum(reports), Math.max(...reports)], [REGIONS, 32]);
});

test("the commit indexes of scattered writes go with the keepalives", () => {
  const stores = new Stores();
  const polls = stores.count(3000, polledRegions, (tick) => {
    if (tick < 40) stores.put([`${KEYS[tick]!}x`]);
  });
  assert.is(sum(polls), 2 * 40);
  assert.ok(polls.filter((count) => count > 0).length <= 21);
  assert.equal(applied(stores.followers[0]), applied(stores.leader));
});

test("restarted followers hibernate without a campaign, and one that lags catches up", () => {
  const stores = new Stores();
  const [node, other] = stores.followers;
  stores.crash(node);
  stores.put(["z"]);
  stores.run(3000);
  stores.startAgain(node);
  assert.is(sum(stores.count(3000, raftMessages("vote_request"))), 0);
  assert.equal(stores.nodes.map(hibernatingOn), [REGIONS, REGIONS, REGIONS]);
  assert.is(stores.replicaAt(node, "z").applied, stores.replicaAt(other, "z").applied);
  stores.crash(stores.leader);
  stores.run(8000);
  assert.is(leadersOn(node) + leadersOn(other), REGIONS);
  stores.run(6000);
  assert.is(node.state!.replicas.worklists.unshared.size, 0, "no minimum visits them any more");
});

test("regions with a dead follower share a resolved ts, which stops without a quorum", () => {
  const stores = new Stores();
  const resolvedTs = (): bigint => stores.resolved.get(stores.leader.state!.identity!.store)!;
  stores.crash(stores.followers[0]);
  stores.run(6000);
  const before = resolvedTs();
  stores.run(4000);
  assert.ok(resolvedTs() > before);
  assert.is(stores.leader.state!.replicas.worklists.unresolved.size, 0);
  stores.crash(stores.followers[1]);
  stores.run(stores.leader.config.region.raft.leaseMs);
  const last = stores.leader.state!.resolver.ts;
  stores.run(5000);
  assert.ok(resolvedTs() <= last);
});

test("idle regions elect their leaders as fast beside clients as without", () => {
  const [alone, beside] = [false, true].map((hasClients) => {
    const stores = new Stores();
    stores.crash(stores.leader);
    const votes = stores.count(8000, raftMessages("vote_response"), () => {
      for (const node of hasClients ? stores.followers : []) stores.get(node, "a");
    });
    assert.is(sum(stores.followers.map(leadersOn)), REGIONS);
    return votes.findLastIndex((count) => count > 0);
  });
  assert.ok(beside! <= alone! + 4, `${beside} ticks, and ${alone} without clients`);
});

test("a request for a region that waits in the queue gets a leader at the next tick", () => {
  const stores = new Stores(LONG_QUEUE);
  stores.crash(stores.leader);
  stores.count(2000, heartbeats, () => stores.followers.forEach((node) => stores.get(node, "a")));
  const isQueued = (node: Node, key: string): boolean =>
    idMap.has(node.state!.replicas.activity.queued, stores.replicaAt(node, key).region.id);
  const keys = LONG_QUEUE.map((key) => `${key}x`).filter((key) =>
    stores.followers.every((node) => isQueued(node, key)),
  );
  assert.ok(keys.length > 50);
  for (const key of keys) for (const node of stores.followers) stores.get(node, key);
  stores.run(TICK_MS);
  assert.is(new Set(keys.map((key) => stores.leaderAt(key).node)).size, 2);
});

test("the followers of a store that restarts at once elect leaders although they hear it", () => {
  const stores = new Stores();
  stores.crash(stores.leader);
  stores.startAgain(stores.leader);
  for (const node of stores.followers) node.misses = ({ type }) => type === "raft";
  stores.run(900);
  assert.equal(
    stores.followers.map(({ state }) => state!.leases.silent),
    [[], []],
  );
  for (const node of stores.followers) assert.ok(hibernatingOn(node) < REGIONS / 2);
  for (const node of stores.followers) node.misses = () => false;
  stores.run(4000);
  assert.is(sum(stores.nodes.map(leadersOn)), REGIONS);
});

test("a late message of an earlier start ends the leases together with the promises", () => {
  const stores = new Stores(LONG_QUEUE);
  const { leader, followers } = stores;
  const support = { start: 77, sentAt: 0, isHeard: true, ackedStart: 0, ackedNumber: 0 };
  const message = { type: "hibernate_request", ts: ZERO_TIMESTAMP, regions: [], support } as const;
  for (const node of followers)
    node.inbox.push({ type: "received", from: leader.state!.identity!.store, message });
  for (const node of stores.nodes)
    node.misses = (one) =>
      one.type === "raft" || (one.type === "hibernate_request" && one.regions.length > 0);
  // The followers wait in the queue, and their stores go on answering keepalives.
  stores.count(1200, heartbeats, () => followers.forEach((node) => stores.get(node, "a")));
  const isQueued = (node: Node, id: number): boolean =>
    idMap.has(node.state!.replicas.activity.queued, id);
  const waiting = replicas(leader.state!).filter(({ region }) =>
    followers.every((node) => isQueued(node, region.id)),
  );
  assert.ok(waiting.length > 50);
  const { activity } = leader.state!.replicas;
  for (const replica of waiting)
    assert.not(leaseValid(creditedRaft(activity, replica, stores.nowMs), stores.nowMs));
  for (const node of stores.nodes) node.misses = () => false;
  stores.run(6000);
  assert.is(sum(stores.nodes.map(leadersOn)), LONG_QUEUE.length + 1);
});

test("a clean stop beside clients transfers all leaders at once", () => {
  const stores = new Stores();
  const { leader } = stores;
  leader.inbox.push({ type: "drain" });
  const transfers = stores.count(250, raftMessages("timeout_now"), () => stores.get(leader, "z"));
  assert.equal([sum(transfers), Math.max(...transfers), leadersOn(leader)], [REGIONS, 128, 0]);
  assert.ok(isDrained(leader.state!));
});

test("a clean stop does not wait for leaders that no peer can replace", () => {
  const hibernation = { idleMs: 2000, checkMs: 30_000 };
  const cluster = new RunningCluster(1, { hibernation }, LATEST_LEVEL);
  cluster.split(LONG_QUEUE);
  cluster.run(5000);
  cluster.put(["a"]);
  const { node } = cluster.leaderAt("a");
  node.inbox.push({ type: "drain" });
  cluster.run(500);
  assert.ok(isDrained(node.state!));
});

test("beside clients, leaders wake for a returned store without waiting for each other", () => {
  const stores = new Stores();
  const {
    leader,
    followers: [node],
  } = stores;
  stores.crash(node);
  stores.run(3000);
  for (const key of KEYS) stores.put([`${key}x`]);
  stores.run(1000);
  stores.startAgain(node);
  for (const one of stores.nodes) one.misses = (sent) => sent.type === "raft";
  stores.count(900, heartbeats, () => stores.get(leader, "a"));
  assert.ok(leader.state!.leases.slots.size > 128);
  for (const one of stores.nodes) one.misses = () => false;
  stores.count(6000, heartbeats, () => stores.get(leader, "a"));
  assert.equal(applied(node), applied(leader));
});

test("leaders from the queue hibernate without waiting for a dead store, and update it later", () => {
  const stores = new Stores(LONG_QUEUE);
  const { leader, followers } = stores;
  stores.crash(leader);
  stores.count(2200, heartbeats, () => followers.forEach((node) => stores.get(node, "a")));
  assert.ok(sum(followers.map(leadersOn)) > 600);
  assert.ok(followers[0].state!.replicas.activity.awake.size <= 6 * 16, "a few ticks of starts");
  stores.startAgain(leader);
  stores.run(5000);
  assert.equal(applied(leader), applied(followers[0]));
});

test("a follower names its leader, unless it has waited in the queue to replace it", () => {
  const stores = new Stores(LONG_QUEUE);
  const [node] = stores.followers;
  const hintAt = (key: string): number | undefined => {
    const reply = stores.call(node, getCall(contextOf(stores.replicaAt(node, key)), key, 1n));
    assert.ok(reply.method === "KvGet");
    return reply.response.regionError!.notLeader!.leader?.storeId;
  };
  assert.is(hintAt("z"), stores.leader.state!.identity!.store);
  stores.crash(stores.leader);
  stores.count(2000, heartbeats, () => stores.followers.forEach((one) => stores.get(one, "a")));
  const { queued } = node.state!.replicas.activity;
  const key = LONG_QUEUE.find((one) =>
    idMap.has(queued, stores.replicaAt(node, `${one}x`).region.id),
  );
  assert.is(hintAt(`${key!}x`), undefined);
});

test("only the records of a batch limit the regions that GC scans in a tick", () => {
  const stores = new Stores();
  stores.placement.safePoints = { transaction: 1n, gc: 1n };
  const scanned: number[] = [];
  stores.count(40_000, heartbeats, () => scanned.push(stores.leader.state!.gc.scanned.size));
  assert.equal([...new Set(scanned)], [0, 64, 128, 192, 256, REGIONS]);
});

test("beside clients, a round of resolved timestamps visits all leaders in one tick", () => {
  const stores = new Stores();
  let mostUnresolved = 0;
  // The lapse of a store's support makes the next round visit every region.
  stores.crash(stores.followers[0]);
  stores.count(6000, heartbeats, () => {
    stores.get(stores.leader, "a");
    const { leases, replicas: all } = stores.leader.state!;
    mostUnresolved = Math.max(mostUnresolved, all.worklists.unresolved.size);
    assert.is(leases.resolveFrom, 0);
  });
  assert.is(mostUnresolved, REGIONS);
});

test("a minimum resolved ts that many regions hold back is reported seldom, until it rises", () => {
  const stores = new Stores();
  const { store } = stores.followers[0].state!.identity!;
  const reports = (effect: StoreEffect): number =>
    Number(
      effect.type === "ask_placement" &&
        effect.call.method === "ReportMinResolvedTS" &&
        effect.call.request.storeId === store,
    );
  stores.crash(stores.followers[0]);
  stores.startAgain(stores.followers[0]);
  stores.followers[0].misses = ({ type }) => type === "shared_ts" || type === "safe_timestamps";
  // Its followers hibernate during this time, and each change of a role asks for a report.
  const times = stores
    .count(3000, reports)
    .flatMap((count, tick) => (count > 0 ? tick * TICK_MS : []));
  assert.is(times[1]! - times[0]!, 1000);
  assert.is(stores.resolved.get(store), 0n);
  stores.followers[0].misses = () => false;
  stores.run(6000);
  assert.ok(stores.resolved.get(store)! > 0n);
});

test.run();
