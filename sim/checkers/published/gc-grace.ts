/** A running store enforces a safe point only when it has known it for its grace period. */
import type { StoreMachine } from "../../kernel/world.ts";
import { type PerRun, perRun } from "../../kernel/run-state.ts";
import { type StoreStep, verify } from "../published-step.ts";

/** When each store was first told each transaction safe point, by its own clock. */
const heard: PerRun<Map<StoreMachine, Map<bigint, number>>> = perRun(() => new Map());

export function checkGrace(step: StoreStep): void {
  const { world, machine, nowMs, before, after, inputs } = step;
  const { graceMs = 0 } = after.config.collection;
  if (graceMs === 0) return;
  const known = before.safePoint === undefined ? undefined : heard(world).get(machine);
  const times = known ?? new Map<bigint, number>();
  heard(world).set(machine, times);
  let isPollAlone = inputs.length === 1;
  for (const input of inputs) {
    const reply =
      input.type === "placement_answer" && input.answer.ok ? input.answer.reply : undefined;
    const state =
      reply?.method === "GetGCState"
        ? reply.response.gcState
        : reply?.method === "GetAllKeyspacesGCStates"
          ? reply.response.gcStates[0]
          : undefined;
    if (state === undefined) isPollAlone = false;
    else times.getOrInsert(state.txnSafePoint, nowMs);
  }
  // Any other input may complete a snapshot, which brings its sender's point.
  if (!isPollAlone || before.safePoint === undefined || after.safePoint === undefined) return;
  if (after.safePoint === before.safePoint) return;
  const knownMs = nowMs - (times.get(after.safePoint) ?? nowMs);
  const problem = `enforces a safe point after ${knownMs} ms; clients may need ${graceMs} ms`;
  verify(step, "GC bounds", knownMs < graceMs ? problem : undefined);
}
