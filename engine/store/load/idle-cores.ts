/** Tells the operator of a store that is saturated while cores of its machine are idle. */
import { hasLasted } from "./split.ts";
import type { ProcessorUse } from "./state.ts";
import type { LoadTurn } from "./turn.ts";

export const NEEDS_CORES = "the store is saturated, while other cores of its machine are idle";

/**
 * Whether further stores in this node would help. They would not divide a hotspot. The log tells of
 * it once, until the condition has ended.
 */
export function checkCores(
  turn: LoadTurn,
  processor: ProcessorUse | undefined,
  hasHotspot: boolean,
): boolean {
  const needsCores =
    processor?.cores === "unused" && hasLasted(turn, processor.saturatedSinceMs) && !hasHotspot;
  if (needsCores && !turn.load.window.needsCores) {
    const fields = { remedy: "a store uses one core: restart its tikv-server with --stores auto" };
    turn.effects.push({ type: "log", level: "warn", message: NEEDS_CORES, fields });
  }
  return needsCores;
}
