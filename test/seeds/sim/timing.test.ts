import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { swarm } from "../../../scenarios/swarm.ts";
import { injectFault } from "../../../sim/faults/fault-event.ts";
import { build, DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { type Schedule, WHOLE } from "../../../sim/base/decisions/schedule.ts";
import { schedule } from "../../../sim/kernel/event-queue.ts";
import { startFaults } from "../../../sim/faults/nemesis.ts";
import { slowDown } from "../../../sim/faults/processors.ts";
import type { World } from "../../../sim/kernel/world.ts";
import { randomOf } from "../../../sim/base/random.ts";
import { testFailover } from "../../../sim/runs/recovery-time/elections.ts";
import { testThroughput } from "../../../sim/runs/recovery-time/throughput.ts";
import { startLoad } from "../../../sim/workloads/load.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { suite } from "../../harness.ts";
import { running, THREE, violation } from "../../rig/sim/running.ts";
import { replicasOf } from "../../../sim/cluster/replicas.ts";
import { clientState } from "../../../sim/cluster/client-state.ts";

const test = suite("sim: work takes time");

const idle = (): Promise<World> => running(THREE, false);

async function timeWrites(world: World, users: number): Promise<number> {
  const fromUs = world.timeUs;
  const load = startLoad(world, "writes", users, 3);
  while (load.active > 0) await runUntil(world, world.timeUs + 1000);
  assert.is(load.succeeded, 3 * users);
  return world.timeUs - fromUs;
}

test("requests queue on slow processors: more users wait longer", async () => {
  const world = await idle();
  const usualUs = await timeWrites(world, 1);
  slowDown(world.stores, 100);
  const aloneUs = await timeWrites(world, 1);
  const togetherUs = await timeWrites(world, 40);
  assert.ok(aloneUs > 3 * usualUs, `${aloneUs} µs against ${usualUs}`);
  assert.ok(togetherUs > 3 * aloneUs, `${togetherUs} µs against ${aloneUs}`);
  assert.is(violation(world), "none");
});

test("followers apply a split while their leader's disk lags", async () => {
  const world = await idle();
  const leader = world.stores.find((store) => replicasOf(store)[0]?.raft.role === "leader");
  assert.ok(leader !== undefined);
  const stallsUs = [500_000, 3_000_000];
  injectFault(
    world,
    "lag",
    { type: "lagging_leader", machine: leader.name, stallsUs, splitKey: "m" },
    5e6,
  );
  startLoad(world, "writes", 1, 1);
  await runUntil(world, world.timeUs + 700_000);
  for (const store of world.stores) assert.is(replicasOf(store).length, store === leader ? 1 : 2);
  assert.is(violation(world), "none");
});

test("a failover that takes too long is a violation, and one in time is not", async () => {
  const healthy = await idle();
  await testFailover(healthy, randomOf("1"));
  assert.is(healthy.checks.counts.get("failover time"), 1);
  const slow = await idle();
  slowDown(slow.servers, 1_000_000);
  await testFailover(slow, randomOf("1"));
  assert.match(violation(slow), /after .* failed .* has no leader/);
});

test("throughput that stays low after an overload is a violation", async () => {
  const world = await idle();
  await testThroughput(world, randomOf("1"));
  assert.is(world.checks.counts.get("throughput"), 1);
  // The second load of a test is the overload.
  const { loads } = clientState(world);
  const slowLater = (): void => {
    if (clientState(world).loads > loads + 2) slowDown(world.stores, 100);
    else
      schedule(world.queue, world.timeUs + 100, { type: "action", name: "look", run: slowLater });
  };
  slowLater();
  await testThroughput(world, randomOf("1"));
  assert.match(violation(world), /after an overload 20 writes take/);
});

test("a schedule without the settings has no costs, new faults or short runs", () => {
  const built = (seed: number, given: Schedule): ReturnType<typeof build> =>
    build(swarm, String(seed), drain, { ...DEFAULT_OPTIONS, schedule: given });
  const lengths = new Set<number>();
  const hasNewFault = ({ world, scenario }: ReturnType<typeof build>): boolean =>
    startFaults(world, scenario).some((type) => /lagging_leader|overload|slow_cpu/.test(type));
  let withNewFaults = 0;
  for (let seed = 1; seed <= 30; seed++) {
    const current = built(seed, WHOLE);
    assert.ok(current.world.timing.cpuFactor > 0);
    lengths.add(current.scenario.safetyMs);
    if (hasNewFault(current)) withNewFaults += 1;
    const shrunk = built(seed, { ...WHOLE, drawn: ["fault"] });
    assert.equal(shrunk.world.timing, { cpuFactor: 0, readUs: 0, pageCachePercent: -1 });
    assert.is(shrunk.scenario.safetyMs, swarm.safetyMs);
    assert.not(hasNewFault(shrunk));
  }
  assert.is(lengths.size, 3);
  assert.ok(withNewFaults > 10);
});

test.run();
