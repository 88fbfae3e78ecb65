import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { build } from "../../../sim/build.ts";
import { atEnd, checkName, violated } from "../../../sim/checkers/verdict.ts";
import { RUN_CONVERGED } from "../../../sim/cluster/phases.ts";
import { emit, eventType, on, perRun } from "../../../sim/kernel/run-state.ts";
import type { World } from "../../../sim/kernel/world.ts";
import { suite } from "../../harness.ts";
import { QUICK, THREE } from "../../rig/sim/running.ts";

const test = suite("sim/kernel: state and events");

const newWorld = (): World => build(THREE, "1", drain, QUICK).world;
const EVENT = eventType<[value: number]>();
const received = perRun<number[]>(() => []);

test("runs share neither state nor listeners", () => {
  const [first, second] = [newWorld(), newWorld()];
  on(first, EVENT, (world, value) => received(world).push(value));
  emit(first, EVENT, 1);
  emit(second, EVENT, 2);
  assert.equal([received(first), received(second)], [[1], []]);
});

test("listeners run in order, also if one unsubscribes during the event", () => {
  const world = newWorld();
  const unsubscribe = on(world, EVENT, (_, value) => {
    received(world).push(-value);
    unsubscribe();
  });
  on(world, EVENT, (_, value) => received(world).push(value));
  emit(world, EVENT, 1);
  emit(world, EVENT, 2);
  assert.equal(received(world), [-1, 1, 2]);
});

test("a final check reports under its own name, and later ones do not run", () => {
  const world = newWorld();
  atEnd(world, () => violated(world, checkName("example"), "it fails", {}));
  atEnd(world, () => assert.unreachable());
  emit(world, RUN_CONVERGED);
  assert.is(world.checks.violation?.check, "example");
});

test.run();
