/** Finds the load that no split would spread, at each store heartbeat. */
import type { Key } from "../../base/bytes.ts";
import { ceilMemcomparable } from "../../base/memcomparable.ts";
import { borderAt } from "../../region/borders.ts";
import { regionId } from "../../region/replica.ts";
import { type Bucket, bucketsAbove } from "./histogram.ts";
import { workOfFlow } from "./samples.ts";
import {
  allowsRawBorders,
  type EndedWindow,
  hasLasted,
  ledReplica,
  sampledHistogram,
} from "./split.ts";
import type { Counters, Hotspot, Load } from "./state.ts";
import type { LoadTurn } from "./turn.ts";

/** A hot key has more than this fraction of its store's work, so there are at most four. */
const HOT_KEY_SHARE = 1 / 5;
/**
 * A range needs more. Several sequences on one store are sharded keys, which more stores spread.
 */
const MAJORITY = 1 / 2;

export const hotspots = ({ load }: { readonly load: Load }): readonly Hotspot[] =>
  load.window.hotspots;

/** Together they have most of the work of a saturated store. */
export function findHotspots(
  turn: LoadTurn,
  { flows, work, processor }: EndedWindow,
): readonly Hotspot[] {
  if (!hasLasted(turn, processor?.saturatedSinceMs)) return [];
  const found = flows.flatMap((flow) => hotspotsIn(turn, flow, workOfFlow(flow) / work));
  return found.reduce((sum, { share }) => sum + share, 0) > MAJORITY ? found : [];
}

/** All shares are fractions of the store's work. */
function hotspotsIn(
  turn: LoadTurn,
  { region }: Counters,
  regionShare: number,
): readonly (Hotspot & Bucket)[] {
  const replica = regionShare > HOT_KEY_SHARE ? ledReplica(turn, region) : undefined;
  if (replica === undefined) return [];
  const find = (round: (key: Key) => Key, leastShare: number): readonly (Hotspot & Bucket)[] => {
    const histogram = sampledHistogram(turn, replica, 2, round);
    if (histogram === undefined) return [];
    return bucketsAbove(histogram, leastShare / regionShare).map((bucket) => ({
      ...bucket,
      regionId: regionId(replica),
      share: bucket.share * regionShare,
    }));
  };
  const exact = find(borderAt, HOT_KEY_SHARE).filter(
    ({ kind, share }) => kind === "hot_key" || share > MAJORITY,
  );
  if (exact.some(({ share }) => share > MAJORITY) || exact.length > 1) return exact;
  const hasRawKeys = turn.load.window.candidates.get(region)?.samples.some(({ isRaw }) => isRaw);
  if (hasRawKeys !== true || allowsRawBorders(turn, replica)) return exact;
  const [prefix] = find(ceilMemcomparable, MAJORITY);
  return prefix === undefined ? exact : [{ ...prefix, kind: "raw_prefix" }];
}
