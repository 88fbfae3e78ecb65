/**
 * Which faults may start while a run waits for its clients to make progress (`safety-phase.ts`).
 */
import type { World } from "../kernel/world.ts";
import type { Fault } from "../scenario.ts";

/** These seldom stop a cluster, and most have an effect only on one that works. */
const MILD: ReadonlySet<Fault["type"]> = new Set([
  "transfer_leader",
  "rearrange_region",
  "merge_region",
  "drain_store",
  "upgrade",
  "clock_drift",
  "damage",
  "wipe",
  "log_rot",
]);

const isMild = (fault: Fault): boolean =>
  fault.type === "ambush"
    ? fault.at !== "elections" && fault.at !== "changes"
    : MILD.has(fault.type);

export const isSuspended = ({ allowedFaults }: World, fault: Fault): boolean =>
  allowedFaults === "none" || (allowedFaults === "mild" && !isMild(fault));
