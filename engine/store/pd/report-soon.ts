/** Brings forward the next heartbeat of a hibernating region, without waking it. */
import type { RegionId } from "../../base/ids.ts";
import { withReplica } from "../../region/replica.ts";
import type { Turn } from "../../region/turn.ts";
import { isHibernating } from "../../region/wake.ts";

export function reportSoon(turn: Turn, region: RegionId): void {
  const replica = turn.replicas.get(region);
  if (replica === undefined || !isHibernating(turn, replica)) return;
  turn.replicas.put(withReplica(replica, { reportedAt: Number.NEGATIVE_INFINITY }));
}
