/**
 * Splits the regions in which a scan has outgrown the limit of its reply. TiKV's clients cannot
 * take a region's pairs in pages, but they repeat the scan on the smaller regions.
 */
import type { RegionId } from "../../base/ids.ts";
import { refreshSize } from "./checker.ts";
import { splitBySize } from "./requests.ts";
import type { SplitTurn } from "./turn.ts";

export function splitForScans(turn: SplitTurn, regions: ReadonlyMap<RegionId, number>): void {
  for (const [region, limitBytes] of regions) {
    const replica = turn.replicas.get(region);
    if (replica === undefined) continue;
    refreshSize(turn, replica);
    // Sizes are estimates, and the new regions may grow before the scan reaches them.
    splitBySize(turn, replica, limitBytes / 2, turn.storeConfig.split.atOnce);
  }
}
