/** Records the workloads and final tests that a run could not perform as they were meant. */
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";

/** Each entry has the form `WORKLOAD: condition`. */
export const missedPreconditions: PerRun<Set<string>> = perRun(() => new Set());

/**
 * Returns `holds`, and records the condition if it is false. Call it before the step that relies on
 * the condition: the result of that step must never decide whether it is judged.
 */
export function precondition(
  world: World,
  workload: string,
  condition: string,
  holds: boolean,
): boolean {
  if (!holds) missedPreconditions(world).add(`${workload}: ${condition}`);
  return holds;
}
