import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../../../../scenarios/index.ts";
import { DEFAULT_OPTIONS } from "../../../../../sim/build.ts";
import { eventLogOf, eventsUntil, momentAt } from "../../../../../sim/runs/event-log.ts";
import type { Machine, World } from "../../../../../sim/kernel/world.ts";
import { runSeed } from "../../../../../sim/run.ts";
import type { Scenario } from "../../../../../sim/runs/scenario.ts";
import { suite } from "../../../../harness.ts";

const test = suite("sim/debug/chronicle");

const scenario = SCENARIOS.find(({ name }) => name === "calm") as Scenario;
const options = { ...DEFAULT_OPTIONS, untilUs: 2_000_000 };

test("a run that is held at every 500th event goes the same way, and each hold's states are kept", async () => {
  const held: { event: number; states: Machine["state"][]; statuses: string[] }[] = [];
  const eventLog = eventLogOf((world: World) => {
    const states = world.servers.map(({ state }) => state);
    held.push({ event: world.events, states, statuses: world.servers.map(({ status }) => status) });
    eventLog.holdAt = world.events + 500;
    return Promise.resolve();
  });
  const free = await runSeed(scenario, "1", drain, options);
  const run = await runSeed(scenario, "1", drain, { ...options, eventLog });
  assert.is(run.trace, free.trace);
  assert.is(eventLog.events.length, free.events);
  assert.ok(held.length > 3);
  for (const { event, states, statuses } of held.slice(1)) {
    for (const [node, state] of states.entries()) {
      const moment = momentAt(eventLog, node, event);
      assert.ok(moment?.state === state, `node ${node} after event ${event}`);
      assert.is(moment?.status, statuses[node]);
    }
  }
});

test("the events of an instant are all over at that time", async () => {
  const eventLog = eventLogOf(() => Promise.resolve());
  eventLog.holdAt = Infinity;
  await runSeed(scenario, "1", drain, { ...options, eventLog });
  const { timesUs } = eventLog;
  assert.is(eventsUntil(eventLog, -1), 0);
  for (const at of [0, 10, timesUs.length - 1]) {
    const timeUs = timesUs[at] as number;
    const count = eventsUntil(eventLog, timeUs);
    assert.is(timesUs[count - 1], timeUs);
    assert.ok((timesUs[count] ?? Infinity) > timeUs);
  }
});

test.run();
