/** Which replicas of a store are ticked and which hibernate. Times are monotonic. */
import { idKey } from "../base/big-endian.ts";
import type { RegionId, StoreId } from "../base/ids.ts";
import * as tree from "../base/tree.ts";

/** Every replica is in exactly one of the two trees, by `idKey` of its region. */
export interface Activity {
  readonly awake: tree.Tree<Awake>;
  /** When hibernation began or, on a follower, when its leader last confirmed it. */
  readonly hibernating: tree.Tree<number>;
  /** The stores that share a hibernating region with this one. */
  readonly contacts: ReadonlyMap<StoreId, Contact>;
}

export interface Awake {
  readonly region: RegionId;
  /** About when the replica last had work, and the end of its log then. */
  readonly busyAt: number;
  readonly lastIndex: number;
}

export interface Contact {
  /** When the store last sent a hibernation message. */
  readonly seenAt: number;
  /** When a region last depended on it. */
  readonly neededAt: number;
}

export const noActivity = (): Activity => ({
  awake: tree.empty(),
  hibernating: tree.empty(),
  contacts: new Map(),
});

export const withAwake = ({ awake, hibernating, contacts }: Activity, entry: Awake): Activity => ({
  awake: tree.set(awake, idKey(entry.region), entry),
  hibernating: tree.remove(hibernating, idKey(entry.region)),
  contacts,
});

export const withHibernating = (
  { awake, hibernating, contacts }: Activity,
  region: RegionId,
  nowMs: number,
): Activity => ({
  awake: tree.remove(awake, idKey(region)),
  hibernating: tree.set(hibernating, idKey(region), nowMs),
  contacts,
});

export const withoutRegion = (
  { awake, hibernating, contacts }: Activity,
  region: RegionId,
): Activity => ({
  awake: tree.remove(awake, idKey(region)),
  hibernating: tree.remove(hibernating, idKey(region)),
  contacts,
});
