import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { StoreStats } from "../../engine/protocol/gen/pdpb.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { build, DEFAULT_OPTIONS } from "../../sim/build.ts";
import { Member } from "../../sim/parts/scheduler/member.ts";
import { restProblem } from "../../sim/parts/scheduler/rest.ts";
import { Stores } from "../../sim/parts/scheduler/stores.ts";
import { suite } from "../harness.ts";

const test = suite("sim/scheduler-rest");

/** One region, which store 1 leads for ever because scheduling is halted. */
function problemWith(stats: Partial<StoreStats>, evict = false) {
  const scenario = SCENARIOS.find(({ name }) => name === "scheduler")!;
  const { world } = build(scenario, "1", drain, DEFAULT_OPTIONS);
  const member = new Member(world, { schedule: { "halt-scheduling": true } });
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
  for (const zone of ["a", "b", "c"]) stores.addHost(zone, 2 ** 40);
  const peers = ["a", "b", "c"].map((name) => stores.all.find(({ zone }) => zone === name)!);
  const on = peers.map(({ id }) => ({ storeId: id }));
  stores.addRegion({ regionEpoch: { version: 2, confVer: 1 } }, on, 1, 1);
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

test.run();
