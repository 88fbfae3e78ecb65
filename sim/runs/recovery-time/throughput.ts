/**
 * Throughput returns after an overload. The same small load is timed before it and after it, so
 * the check holds with any settings, and for transactions as for raw keys.
 */
import { passed, violated } from "../../checkers/verdict.ts";
import { drawOverload, overload } from "../../faults/overload.ts";
import type { World } from "../../kernel/world.ts";
import type { Random } from "../../base/random.ts";
import { narrateNow, seconds } from "../../base/trace/trace.ts";
import { startLoad } from "../../workloads/load.ts";
import { isOver, pollUntil, runUntil } from "../../kernel/loop.ts";
import { clientState } from "../../cluster/client-state.ts";
import { describeFault } from "../../faults/fault-event.ts";
import { precondition } from "../../checkers/preconditions.ts";

const USERS = 2;
const OPERATIONS = 10;
const OVERLOAD_US = 2_000_000;
/** The time to drain queues, elect leaders and finish compactions. */
const WITHIN_US = 20_000_000;
/** The load may take so many times as long as before. */
const SLACK = 3;
const POLL_US = 1000;
const PAUSE_US = 500_000;

export async function testThroughput(world: World, random: Random): Promise<void> {
  const fault = drawOverload(random);
  narrateNow(world, "phase", `recovery test: ${describeFault(fault, OVERLOAD_US)}`);
  const beforeUs = await timeLoad(world);
  // Without that time, the load must still succeed after the overload.
  precondition(world, "throughput", "the load is timed before the overload", beforeUs < Infinity);
  const { end } = overload(world, fault);
  await pollUntil(
    world,
    () => clientState(world).operationsInFlight <= 0,
    10 * POLL_US,
    OVERLOAD_US,
  );
  end?.();
  const endedUs = world.timeUs;
  while (!isOver(world)) {
    const afterUs = await timeLoad(world);
    if (afterUs <= SLACK * beforeUs && afterUs < Infinity) {
      const text = `throughput has returned after ${seconds(world.timeUs - endedUs)}`;
      narrateNow(world, "phase", text);
      return passed(world, "throughput");
    }
    if (world.timeUs - endedUs >= WITHIN_US) {
      const took =
        afterUs < Infinity
          ? `take ${afterUs / 1000} ms, against ${beforeUs / 1000} ms before it`
          : "fail";
      const text = `${seconds(world.timeUs - endedUs)} after an overload ${USERS * OPERATIONS} writes ${took}`;
      return violated(world, "throughput", text, {});
    }
    await runUntil(world, world.timeUs + PAUSE_US);
  }
}

/** Infinity if an operation fails. */
async function timeLoad(world: World): Promise<number> {
  const fromUs = world.timeUs;
  const load = startLoad(world, "writes", USERS, OPERATIONS);
  await pollUntil(world, () => load.active === 0, POLL_US);
  return load.succeeded === USERS * OPERATIONS ? world.timeUs - fromUs : Infinity;
}
