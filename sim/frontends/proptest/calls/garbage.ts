/** Runs the round of garbage collection that a real cluster runs during a very long pause. */
import { collect, DEFAULT_PLAN } from "../../../../client/core/gc/collector.ts";
import { later } from "../../../cluster/later.ts";
import { AUDITOR } from "../../../kernel/names.ts";
import type { World } from "../../../kernel/world.ts";
import { asyncClient } from "../../../workloads/async-client.ts";
import { failureOf, libraryOf } from "../../../workloads/library.ts";
import { callFaults } from "./call-faults.ts";

/** The time for the round, and for the stores to poll the new safe point. */
const ROUND_US = 5_000_000;

export function collectWithin(world: World, lastsUs: number): void {
  later(world, Math.max(0, lastsUs - ROUND_US), "garbage collection", () => {
    callFaults(world).busyUntilUs = world.timeUs + ROUND_US;
    asyncClient(world, world.network.size - 1, AUDITOR, async (ports) => {
      const plan = { ...DEFAULT_PLAN, intervalMs: 0 };
      await failureOf(collect(libraryOf(world, ports).cluster, plan, undefined));
    }).start();
  });
}
