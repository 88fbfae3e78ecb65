/** A tick that the runtime would skip (`engine/store/idle-ticks.ts`) does nothing. */
import { skippableTicks } from "../../../engine/store/idle-ticks.ts";
import { type StoreStep, verify } from "../published-step.ts";

export function checkIdleTick(step: StoreStep): void {
  const { before, after, inputs, nowMs } = step;
  if (inputs.length > 1 || inputs[0]?.type !== "tick") return;
  const skippedMs = skippableTicks(before) * before.config.tickMs;
  if (skippedMs === 0 || nowMs > before.leases.tickedAt! + skippedMs) return;
  // Other programs change the free space, and the next tick makes up for the checks of sizes.
  if (after.disk.freeBytes !== before.disk.freeBytes) return;
  if (after.sizes.known !== before.sizes.known || after.waiters !== before.waiters) return;
  const work = workOf(step);
  verify(step, "stalled work", work && `allows skipping a tick that ${work}`);
}

function workOf({ before, after, effects: [effect] }: StoreStep): string | undefined {
  if (effect !== undefined) return `has the effect ${effect.type}`;
  if (after.replicas.byId !== before.replicas.byId) return "changes a replica";
  if (after.leases.silent !== before.leases.silent) return "finds a store silent";
  const changed = FIELDS.find((field) => after[field] !== before[field]);
  return changed && `changes the state of ${changed}`;
}

const FIELDS = [
  "resolver",
  "gc",
  "space",
  "feeds",
  "imports",
  "deadlock",
  "promises",
  "verifier",
] as const;
