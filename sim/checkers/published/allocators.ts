/** PD issues timestamps and ids only below committed bounds, never twice, and no old time. */
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import type { PlacementReply } from "../../../engine/placement/types.ts";
import { readClock } from "../../clock/clock.ts";
import { type PlacementStep, type Problem, verify } from "../published-step.ts";
import { publishedOf } from "../published-state.ts";

export function checkAllocatorBounds(step: PlacementStep): void {
  const { before, after } = step;
  if (after.leadership?.ready === true && before.leadership?.ready !== true) {
    const isBelow = after.leadership.oracle.allocator.physical < after.catalog.windowEnd;
    verify(step, "allocator bounds", isBelow ? "starts in an earlier leader's window" : undefined);
  }
  if (before.catalog === after.catalog) return;
  const isLowered =
    after.catalog.windowEnd < before.catalog.windowEnd ||
    after.catalog.nextId < before.catalog.nextId;
  verify(step, "allocator bounds", isLowered ? "lowers its timestamp or id bound" : undefined);
}

export function checkAllocation(step: PlacementStep, { method, response }: PlacementReply): void {
  if ((method === "Tso" || method === "GetMinTS") && response.timestamp !== undefined) {
    const { physical, logical } = response.timestamp;
    const count = "count" in response ? response.count : 1;
    verify(step, "allocator bounds", timestampProblem(step, physical, logical, count));
  } else if (method === "AllocID" && response.id !== 0) {
    verify(step, "allocator bounds", idProblem(step, [response.id]));
  } else if (method === "AskBatchSplit") {
    const ids = response.ids.flatMap(({ newRegionId, newPeerIds }) => [newRegionId, ...newPeerIds]);
    verify(step, "allocator bounds", idProblem(step, ids));
  }
}

export function timestampProblem(
  { world, after }: Pick<PlacementStep, "world" | "after">,
  physical: number,
  logical: number,
  count: number,
): Problem {
  const published = publishedOf(world);
  // Members that have lost their disks are another cluster until `recover-pd`. No client may use
  // its timestamps here (`cluster-identity.ts`).
  const { clusterId, bootstrapped } = after.catalog;
  if (bootstrapped) published.clusterId = clusterId;
  else if (clusterId !== (published.clusterId ?? clusterId)) return undefined;
  const [previous, ts] = [published.issuedTs, composeTimestamp(physical, logical)];
  if (ts > previous) published.issuedTs = ts;
  if (ts - BigInt(count) < previous)
    return `issues ${count} timestamps up to ${ts} after ${previous}`;
  // Values expire by timestamps. Of several members, the leader may have the wrong clock.
  const [only, second] = world.members;
  const lagMs = second === undefined ? readClock(only!.clock, world.timeUs).wallMs - physical : 0;
  if (lagMs > 0) return `issues a timestamp that is ${lagMs} ms behind its clock`;
  const { windowEnd } = after.catalog;
  return physical < windowEnd
    ? undefined
    : `issues a timestamp at ${physical} ms; its committed window ends at ${windowEnd}`;
}

function idProblem({ world, after }: PlacementStep, ids: readonly number[]): Problem {
  const { issuedIds } = publishedOf(world);
  for (const id of ids) {
    if (id >= after.catalog.nextId)
      return `issues id ${id}; its committed bound is ${after.catalog.nextId}`;
    if (issuedIds.has(id)) return `issues id ${id} again`;
    issuedIds.add(id);
  }
  return undefined;
}
