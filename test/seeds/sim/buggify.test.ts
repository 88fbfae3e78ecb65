/** Which sites a seed has, and that each does something to a run. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { swarm } from "../../../scenarios/swarm.ts";
import { build } from "../../../sim/build.ts";
import { decisionsOf } from "../../../sim/base/decisions/decisions.ts";
import { explicitSchedule } from "../../../sim/base/decisions/explicit-schedule.ts";
import { WHOLE } from "../../../sim/base/decisions/schedule.ts";
import { createDecisionLog } from "../../../sim/base/decisions/decision-log.ts";
import { buggify, drawSites, type Site, SITES } from "../../../sim/kernel/buggify.ts";
import type { World } from "../../../sim/kernel/world.ts";
import { startServers } from "../../../sim/run.ts";
import { traceText } from "../../../sim/base/trace/trace.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { suite } from "../../harness.ts";
import { called, QUICK, THREE, violation } from "../../rig/sim/running.ts";

const test = suite("sim/buggify");

const SEEDS = Array.from({ length: 400 }, (_, seed) => String(seed));

/** A calm world with these sites, which soon reads from tables. */
function worldWith(...sites: readonly Site[]): World {
  const live = Object.fromEntries(sites.map((site) => [`buggify/${site}`, 250_000]));
  const schedule = { ...QUICK.schedule, settings: { ...live, memtableBytes: 8000 } };
  return build(THREE, "1", drain, { ...QUICK, schedule }).world;
}

async function traceOf(world: World): Promise<string> {
  startServers(world);
  for (const client of world.clients) client.start();
  await runUntil(world, 4_000_000);
  assert.is(violation(world), "none");
  return traceText(world.trace);
}

test("a site is live in about a quarter of the seeds, where the scenario has any", () => {
  const drawn = SEEDS.map((seed) => drawSites(decisionsOf(seed), swarm));
  for (const site of SITES) {
    const live = drawn.filter((sites) => sites.has(site)).length;
    assert.ok(live > 70 && live < 130, `${site}: ${live}`);
  }
  assert.ok(SEEDS.every((seed) => drawSites(decisionsOf(seed), THREE).size === 0));
});

test("a schedule has the sites that it names, whatever its seed would draw", () => {
  for (const seed of SEEDS) {
    const decisionLog = createDecisionLog();
    const drawn = drawSites(decisionsOf(seed, WHOLE, decisionLog), swarm);
    assert.equal(drawSites(decisionsOf("other", explicitSchedule(decisionLog)), swarm), drawn);
  }
});

test("a live site fires at its rate until the faults end", () => {
  const world = worldWith("early_tick");
  const fired = (site: Site): number =>
    SEEDS.filter(() => buggify(world, called(world, "store 1"), site)).length;
  assert.ok(Math.abs(fired("early_tick") - 100) < 30);
  assert.is(fired("late_step"), 0);
  world.phase = "liveness";
  assert.is(fired("early_tick"), 0);
});

test("every site changes a run, and the engine bears it", async () => {
  const plain = await traceOf(worldWith());
  for (const site of SITES) assert.is.not(await traceOf(worldWith(site)), plain, site);
});

test.run();
