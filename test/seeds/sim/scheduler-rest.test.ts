import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { all } from "../../../engine/placement/catalog/registry.ts";
import { bundleEdits, DEFAULT_RULE, type Rule } from "../../../engine/placement/policy/rules.ts";
import type { Settings } from "../../../engine/placement/policy/settings.ts";
import { withPeerMoved } from "../../../engine/placement/schedule/operators/operator.ts";
import type { StoreStats } from "../../../engine/protocol/gen/pdpb.ts";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { build, DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { Knowledge } from "../../../sim/parts/scheduler/knowledge.ts";
import { Member } from "../../../sim/parts/scheduler/member.ts";
import { ranksProblem } from "../../../sim/parts/scheduler/reports.ts";
import { MEDIAN } from "../../../sim/base/random.ts";
import { restProblem } from "../../../sim/parts/scheduler/rest.ts";
import { ZONES } from "../../../sim/parts/scheduler/scheduler.ts";
import { keyAt, Stores } from "../../../sim/parts/scheduler/stores.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/scheduler-rest");

/** One host in each of `zones`. `ids` are their first stores. */
function clusterOf(zones: readonly string[], schedule: Partial<Settings>) {
  const scenario = SCENARIOS.find(({ name }) => name === "scheduler")!;
  const { world } = build(scenario, "1", drain, DEFAULT_OPTIONS);
  const member = new Member(world, { schedule });
  const stores = new Stores(member);
  const rounds = () => {
    for (let i = 0; i < 40; i++) {
      world.timeUs += 250_000;
      member.step({ type: "tick" });
      member.sync();
      stores.round();
    }
  };
  rounds();
  const ids = zones.map((zone) => {
    const id = stores.all.length + 1;
    stores.addHost(zone, 2 ** 40);
    return id;
  });
  /** Adds a region on the hosts at these indexes. The first leads. */
  const addRegion = (hosts: readonly number[], range = {}) => {
    const on = hosts.map((i) => ({ storeId: ids[i]! }));
    stores.addRegion({ ...range, regionEpoch: { version: 2, confVer: 1 } }, on, on[0]!.storeId, 1);
  };
  return { member, stores, rounds, ids, addRegion };
}

/** `count` voters, and a learner in zone c. */
function setRules(member: Member, count: number) {
  const voters: Rule = { ...DEFAULT_RULE, group: "table", count, locationLabels: ["zone"] };
  const constraints = [{ key: "zone", op: "in", values: ["c"] }] as const;
  const learner: Rule = { ...voters, id: "learner", role: "learner", count: 1, constraints };
  const edits = bundleEdits({ id: "table", index: 1, override: true, rules: [voters, learner] });
  member.order({ type: "change_policy", changes: [{ type: "edit_rules", edits }] });
}

/** One region, which store 1 leads for ever because scheduling is halted. */
function problemWith(stats: Partial<StoreStats>, evict = false) {
  const { member, stores, rounds, addRegion } = clusterOf(ZONES, { "halt-scheduling": true });
  addRegion([0, 1, 2]);
  Object.assign(stores.all[0]!.stats, stats);
  member.order({ type: "change_policy", changes: [{ type: "evict_leader", store: 1, evict }] });
  rounds();
  if (stats.slowScore === 100) {
    const leadership = member.state.leadership!;
    const scheduling = { ...leadership.scheduling, slowStore: 1 };
    member.state = { ...member.state, leadership: { ...leadership, scheduling } };
  }
  return restProblem(member, stores, Infinity) ?? "";
}

test("a full store may keep its leaders, unless it is evicted or slow", () => {
  const mayNotLead = /is led by store 1, which may not lead/;
  assert.not.match(problemWith({ available: 0 }), /is led by|unknown/);
  assert.match(problemWith({ available: 0 }, true), mayNotLead);
  assert.match(problemWith({ available: 0, slowScore: 100 }), mayNotLead);
  assert.match(problemWith({ available: 1, isStopping: true }), mayNotLead);
});

test("a store that stops is told to prefer a voter to a follower", () => {
  const { member, rounds, addRegion } = clusterOf(ZONES, { "halt-scheduling": true });
  addRegion([0, 1, 2]);
  const rules = (["leader", "voter", "follower"] as const).map((role, i): Rule => {
    const constraints = [{ key: "zone", op: "in", values: [ZONES[i]!] }] as const;
    return { ...DEFAULT_RULE, group: "geo", id: role, role, constraints };
  });
  const edits = bundleEdits({ id: "geo", index: 1, override: true, rules });
  member.order({ type: "change_policy", changes: [{ type: "edit_rules", edits }] });
  rounds();
  assert.is(ranksProblem(member, MEDIAN), undefined);
});

test("a move improves a region only if it isolates the voters that are not to be demoted", () => {
  const { member, rounds, ids, addRegion } = clusterOf([...ZONES, "a", "a", "c"], {
    "halt-scheduling": true,
  });
  addRegion([0, 1, 2, 3]);
  setRules(member, 3);
  rounds();
  const known = new Knowledge(member);
  const [info] = all(known.leadership.registry);
  const improves = (from: number, to: number) =>
    known.improves(info!, withPeerMoved(info!, ids[from]!, ids[to]!));
  assert.is(improves(0, 5), true);
  assert.is(improves(0, 4), false);
  assert.is(improves(2, 5), false);
  assert.is(improves(1, 5), false);
});

test("under several rules, a silent orphan leaves before one that the quorum needs", () => {
  const { member, stores, rounds, ids, addRegion } = clusterOf(["a", "a", "b", "c"], {
    "halt-scheduling": true,
  });
  addRegion([0, 1, 2]);
  setRules(member, 1);
  stores.all[ids[2]! - 1]!.downSinceMs = 0;
  rounds();
  const settings = { "halt-scheduling": false };
  member.order({ type: "change_policy", changes: [{ type: "set_settings", settings }] });
  for (let i = 0; i < 3; i++) rounds();
  const [region] = stores.regions.values();
  assert.is(region!.meta.peers.length, 2);
});

test("a merge waits while it would need a new peer on a full store", () => {
  const { stores, rounds, ids, addRegion } = clusterOf([...ZONES, "c"], {
    "split-merge-interval": 0,
    "enable-one-way-merge": true,
    "region-schedule-limit": 0,
  });
  const full = stores.all[ids[3]! - 1]!;
  full.stats = { ...full.stats, available: 0 };
  rounds();
  addRegion([0, 1, 2], { endKey: keyAt(1) });
  addRegion([0, 1, 3], { startKey: keyAt(1) });
  rounds();
  const changes = [...stores.regions.values()].map(({ meta }) => meta.regionEpoch!.confVer);
  assert.equal(changes, [1, 1]);
  full.stats = { ...full.stats, available: full.stats.capacity };
  for (let i = 0; i < 3; i++) rounds();
  assert.is(stores.regions.size, 1);
});

test("a scatter keeps to a leader rule when the leader's store is full", () => {
  const { member, stores, rounds, ids, addRegion } = clusterOf(["a", "c", "a"], {
    "leader-schedule-limit": 0,
  });
  addRegion([0, 1, 2]);
  const voters: Rule = { ...DEFAULT_RULE, group: "table", count: 2 };
  const constraints = [{ key: "zone", op: "in", values: ["a"] }] as const;
  const leader: Rule = { ...voters, id: "leader", role: "leader", count: 1, constraints };
  const edits = bundleEdits({ id: "table", index: 1, override: true, rules: [leader, voters] });
  member.order({ type: "change_policy", changes: [{ type: "edit_rules", edits }] });
  stores.all[0]!.stats = { ...stores.all[0]!.stats, available: 0 };
  rounds();
  const [region] = stores.regions.values();
  const { term } = region!;
  member.order({
    type: "scatter_regions",
    regions: { start: keyAt(0), end: keyAt(0) },
    group: "",
  });
  rounds();
  assert.equal([region!.leader, region!.term], [ids[2], term + 1]);
});

test("a hot leader must move to a store with less work, in which a put counts more than a get", () => {
  const problemBeside = (load: { get: number; put: number }) => {
    const { member, stores, rounds, addRegion } = clusterOf(ZONES, {
      "halt-scheduling": true,
      "max-merge-region-size": 0,
    });
    const borders = ["", keyAt(100), keyAt(200), keyAt(300), ""];
    for (const [i, leader] of [0, 0, 1, 2].entries())
      addRegion([leader, (leader + 1) % 3, (leader + 2) % 3], {
        startKey: borders[i],
        endKey: borders[i + 1],
      });
    for (const [i, region] of [...stores.regions.values()].entries())
      region.load = i < 2 ? { get: 2000, put: 0 } : load;
    rounds();
    return restProblem(member, stores, Infinity) ?? "";
  };
  assert.match(problemBeside({ get: 900, put: 0 }), "has less work");
  assert.match(problemBeside({ get: 0, put: 500 }), "has less work");
  assert.not.match(problemBeside({ get: 0, put: 900 }), "has less work");
});

test.run();
