/** Checks all regions in key order, a batch at a time. */
import { EMPTY_KEY } from "../../../base/bytes.ts";
import * as tree from "../../../base/tree.ts";
import { TICK_MS } from "../../config.ts";
import { checkRegion, isWellPlaced } from "./check-region.ts";
import { checkMerge, pruneSplits } from "./merge-checker.ts";
import { isPaused } from "./pauses.ts";
import type { CheckerContext } from "./state.ts";
import { viewOf } from "../cluster/view.ts";
import { runningOperator } from "../operators/controller.ts";
import { setTimer } from "../timers.ts";

/** The pause after a pass over all regions. */
const IDLE_MS = 1000;
/** Regions for each `patrol-region-interval`, as in PD. */
const PATROL_BATCH = 128;
const MAX_PATROL_PER_TICK = 640;
/** Regions that need the checkers, which may compare many stores for each. */
const MAX_PATROL_CHECKS = 128;
const MAX_PATROL_OPERATORS = 32;

/** Checks the next regions in key order. This finds the repairs that hibernating regions need. */
export function patrol(context: CheckerContext): void {
  const view = viewOf(context);
  const { settings, stores } = view;
  const intervalMs = settings["patrol-region-interval"];
  const count = Math.min(PATROL_BATCH * Math.ceil(TICK_MS / intervalMs), MAX_PATROL_PER_TICK);
  const { registry } = context.leadership;
  const { scheduling } = context;
  const cursor = tree.seek(registry.byStart, scheduling.patrolKey);
  const merges = !isPaused(context, "merge");
  let started = 0;
  let checked = 0;
  for (let left = count; cursor.valid && left > 0; cursor.next(), left--) {
    if (started === MAX_PATROL_OPERATORS || checked === MAX_PATROL_CHECKS) break;
    const info = cursor.value;
    const health = stores.get(info.leader?.storeId ?? 0)?.health;
    // An operator for a leader that cannot be reached would only use up the limits.
    if (health !== "up" && health !== "offline") continue;
    if (runningOperator(context, info.region.id) !== undefined) continue;
    const needsCheck = !isWellPlaced(view, info);
    if (needsCheck) checked += 1;
    if ((needsCheck && checkRegion(context, info)) || (merges && checkMerge(context, info)))
      started += 1;
  }
  context.scheduling.patrolKey = cursor.valid ? cursor.key : EMPTY_KEY;
  pruneSplits(context);
  setTimer(context, "patrol", Math.max(intervalMs, cursor.valid ? 0 : IDLE_MS));
}
