/** Whether the regions that do not satisfy their rules are being repaired, and if not, why. */
import type { Repairs } from "../../engine/placement/admin/dashboard-types.ts";
import { isReplicated, matchesCheck } from "../../engine/placement/admin/region-queries.ts";
import {
  blockingSetting,
  repairObstacle,
  settingAgainst,
} from "../../engine/placement/admin/repairs.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import { viewOf } from "../../engine/placement/schedule/cluster/view.ts";
import { runningOperator } from "../../engine/placement/schedule/operators/controller.ts";
import { regionBatches } from "./regions.ts";

/** Describes the repairs of all regions, or of those with a replica on `store`. */
export async function repairsOf(context: CallContext, store: number | undefined): Promise<Repairs> {
  let isMoving = false;
  for await (const batch of regionBatches(context.leadership.registry)) {
    for (const info of batch) {
      const { id, peers } = info.region;
      if (store !== undefined && !peers.some(({ storeId }) => storeId === store)) continue;
      if (isReplicated(context, info)) continue;
      const obstacle = repairObstacle(context, info);
      if (obstacle !== undefined) return { isMoving, obstacle: `region ${id} waits: ${obstacle}` };
      isMoving ||= runningOperator(context, id) !== undefined;
    }
  }
  return { isMoving };
}

/**
 * A setting is a problem only while it stops the removal of a store, or all repairs that are due.
 */
export async function blockedRepairs(context: CallContext): Promise<readonly string[]> {
  const { settings, stores } = viewOf(context);
  const blocksAll = blockingSetting(settings) !== undefined;
  if (!blocksAll && ![...stores.values()].some(({ health }) => health === "offline")) return [];
  for await (const batch of regionBatches(context.leadership.registry)) {
    for (const info of batch) {
      const isDue = blocksAll
        ? !isReplicated(context, info)
        : matchesCheck(context, info, "offline-peer");
      const waits = isDue && runningOperator(context, info.region.id) === undefined;
      const setting = waits ? settingAgainst(context, info) : undefined;
      if (setting !== undefined) return [`replicas or leaders must move, but ${setting}`];
    }
  }
  return [];
}
