/** The allowances for graces, ticks, election slots and store limits hide no stall. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import * as idMap from "../../../engine/base/id-map.ts";
import { NO_DELAYS } from "../../../engine/raft/delays.ts";
import { calm } from "../../../scenarios/calm.ts";
import { build, DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { checkBulkRate } from "../../../sim/checkers/bulk-rate.ts";
import { processRecord } from "../../../sim/checkers/published-state.ts";
import type { Step } from "../../../sim/checkers/published-step.ts";
import { checkDeadlines } from "../../../sim/checkers/resources/deadlines.ts";
import type { StoreTransition } from "../../../sim/kernel/events.ts";
import { awaitsSlot } from "../../../sim/parts/raft/probes.ts";
import type { Node } from "../../../sim/parts/raft/stores.ts";
import { balanceDeadline } from "../../../sim/parts/scheduler/scheduler.ts";
import { suite } from "../../harness.ts";
import { violation } from "../../rig/sim/running.ts";

const test = suite("sim/checkers: stalls");

test("a grace that keeps changing excuses no more than the longest one", () => {
  const verdict = (untilMs: number): string => {
    const { world } = build(calm, "1", drain, DEFAULT_OPTIONS);
    const machine = world.stores[0]!;
    for (let nowMs = 500; nowMs <= untilMs; nowMs += 500) {
      const step = { world, machine, record: processRecord(world, machine), nowMs } as Step;
      const delays = { ...NO_DELAYS, peakMs: nowMs / 100, peakAt: nowMs };
      checkDeadlines(step, function* (_, graceOf) {
        const dueMs = graceOf(step, delays, 1000, undefined);
        if (nowMs > dueMs) yield `a timeout at ${dueMs}`;
      });
    }
    return violation(world);
  };
  assert.is(verdict(4500), "none");
  assert.match(verdict(5000), "still has a timeout at 4000");
});

test("snapshots may not exceed their rate by a little at each tick", () => {
  const verdict = (length: number): string => {
    const { world } = build(calm, "1", drain, DEFAULT_OPTIONS);
    const machine = world.stores[0]!;
    const bulk = { bytesPerSecond: 10_000, untilMs: Infinity };
    const state = { bulk, config: machine.config, replicas: { byId: idMap.empty() } };
    const effects = [
      { type: "send", message: { type: "snapshot_chunk", region: 2 }, range: { length } },
    ];
    const step = { machine, before: state, after: state, inputs: [{ type: "tick" }], effects };
    for (; world.timeUs < 5_000_000; world.timeUs += 50_000)
      checkBulkRate(world, step as unknown as StoreTransition);
    return violation(world);
  };
  assert.is(verdict(450), "none");
  assert.match(verdict(600), "ahead of 10000 a second");
});

test("a quorum gets more time only while a replica is queued and all slots are taken", () => {
  const waits = (queued: number, slots: number): boolean => {
    const replicas = { activity: { queued: { size: queued } } };
    const state = { replicas, leases: { slots: { size: slots } }, config: { maxElections: 2 } };
    return awaitsSlot({ machine: { state } } as unknown as Node);
  };
  assert.equal([waits(1, 2), waits(0, 2), waits(1, 1)], [true, false, false]);
});

test("a store that keeps shrinking extends balancing only by the number of regions", () => {
  const lateAt = (regions: number, shrinks: number): number => {
    const isLate = balanceDeadline(regions);
    let seconds = 0;
    while (!isLate(seconds * 1e6, new Map([[1, 1e4 - shrinks * seconds]]))) seconds += 1;
    return seconds;
  };
  assert.equal([lateAt(200, 0), lateAt(10, 1), lateAt(200, 1)], [601, 661, 1801]);
});

test.run();
