/**
 * PD's reads and duplicate detection see every entry that was committed when they arrived.
 * `requests.ts` checks the same for the unary reads of a store.
 */
import type { PlacementCall } from "../../../engine/placement/types.ts";
import { type PlacementStep, replicaIn, type StoreStep, verify } from "../published-step.ts";
import { publishedOf } from "../published-state.ts";

/** Calls that only a leader answers, from the catalog. A store learns its state by heartbeats. */
const CATALOG_READS: ReadonlySet<PlacementCall["method"]> = new Set([
  "StoreHeartbeat",
  "GetStore",
  "GetAllStores",
  "GetRegion",
  "GetRegionByID",
  "ScanRegions",
  "GetGCSafePoint",
  "GetGCState",
  "LoadKeyspace",
  "LeaseTimeToLive",
]);

const isLinearizableRead = ({ method, request }: PlacementCall): boolean =>
  method === "Range" ? !request.serializable : CATALOG_READS.has(method);

/** Call before the step's commit index is recorded. */
export function checkPlacementReads(step: PlacementStep): void {
  const { world, record, after, inputs, effects } = step;
  const { readFloors } = record;
  for (const input of inputs) {
    if (input.type === "cancelled") readFloors.delete(input.ticket);
    if (input.type !== "request" || !isLinearizableRead(input.call)) continue;
    const commit = publishedOf(world).groups.get(0)?.commit ?? 0;
    readFloors.set(input.ticket, { region: 0, commit });
  }
  if (readFloors.size === 0) return;
  for (const effect of effects) {
    if (effect.type !== "reply" && effect.type !== "refuse") continue;
    const commit = readFloors.get(effect.ticket)?.commit;
    readFloors.delete(effect.ticket);
    if (commit === undefined || effect.type === "refuse") continue;
    const { method, response } = effect.reply;
    const header = "header" in response ? response.header : undefined;
    if (header !== undefined && "error" in header && header.error !== undefined) continue;
    checkFloor(step, method, after.applied.index, commit, 0);
  }
}

/** Call before the step's commit indexes are recorded. */
export function checkDuplicateDetection(step: StoreStep): void {
  const { world, record, after, inputs, effects } = step;
  const { readFloors } = record;
  for (const input of inputs) {
    if (input.type !== "stream") continue;
    if (input.event === "cancelled") readFloors.delete(input.ticket);
    if (!("call" in input) || input.call.method !== "DuplicateDetect") continue;
    const region = input.call.request.context?.regionId ?? -1;
    const commit = publishedOf(world).groups.get(region)?.commit ?? 0;
    readFloors.set(input.ticket, { region, commit });
  }
  if (readFloors.size === 0) return;
  for (const effect of effects) {
    if (effect.type !== "stream" || effect.action === "read") continue;
    const floor = readFloors.get(effect.ticket);
    readFloors.delete(effect.ticket);
    const replica = floor && replicaIn(after, floor.region);
    const hasRead =
      effect.action === "end"
        ? effect.code === 0
        : effect.reply.method === "DuplicateDetect" && effect.reply.response.pairs.length > 0;
    if (floor === undefined || replica === undefined || !hasRead) continue;
    checkFloor(step, "DuplicateDetect", replica.applied, floor.commit, floor.region);
  }
}

export function checkFloor(
  step: StoreStep | PlacementStep,
  method: string,
  applied: number,
  commit: number,
  region: number,
): void {
  const problem =
    applied < commit
      ? `serves ${method} at entry ${applied}; ${commit} was committed when it arrived`
      : undefined;
  verify(step, "read index", problem, region);
}
