/** Key ranges that are permanently unavailable. */
import { EMPTY_KEY, inRange, type Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE, type KeyRange } from "../../../engine/base/range.ts";
import type { World } from "../../kernel/world.ts";
import { takesPart } from "../../cluster/left-out.ts";
import { replicasOf } from "../../cluster/replicas.ts";
import { unavailableOf } from "../../cluster/unavailable.ts";

/**
 * Ranges without a leader in a non-exempt group. Valid only after the rest has converged, when no
 * election is in progress.
 */
export function lostRanges(world: World): readonly KeyRange[] {
  const { exemptions } = unavailableOf(world);
  // Clients cannot locate any region without PD.
  if (exemptions.has(0)) return [EVERYWHERE];
  const served = world.stores
    .filter((machine) => takesPart(world, machine))
    .flatMap(replicasOf)
    .filter(({ raft, region }) => raft.role === "leader" && !exemptions.has(region.id))
    .map(({ region }) => region)
    .sort((a, b) => (a.startKey < b.startKey ? -1 : 1));
  const lost: KeyRange[] = [];
  let start: Key = EMPTY_KEY;
  for (const region of served) {
    if (region.startKey > start) lost.push({ start, end: region.startKey });
    if (region.endKey === EMPTY_KEY) return lost;
    start = region.endKey;
  }
  return [...lost, { start, end: EMPTY_KEY }];
}

/** The lost range that `key` is in. */
export const lostAt = (world: World, key: Key): KeyRange | undefined =>
  unavailableOf(world).lost.find(({ start, end }) => inRange(key, start, end));
