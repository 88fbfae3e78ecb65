/** Which replicas of a store are ticked, which hibernate and which wait. Times are monotonic. */
import { idKey } from "../base/big-endian.ts";
import type { RegionId, StoreId } from "../base/ids.ts";
import * as tree from "../base/tree.ts";

/**
 * Every replica is awake, hibernating, or queued for an election. A hibernating replica may also be
 * queued for another reason. The trees are keyed by `idKey` of the region.
 */
export interface Activity {
  readonly awake: tree.Tree<Awake>;
  /** When hibernation began or, on a follower, when its leader last confirmed it. */
  readonly hibernating: tree.Tree<number>;
  /** Replicas that are not ticked until they get a slot (`store/hibernation/wake-queue.ts`). */
  readonly queued: tree.Tree<Queued>;
  /** The stores that share a hibernating region with this one. */
  readonly contacts: ReadonlyMap<StoreId, Contact>;
}

export interface Awake {
  readonly region: RegionId;
  /** About when the replica last had work, and the end of its log then. */
  readonly busyAt: number;
  readonly lastIndex: number;
  /** About when it last had a request or an operator step. */
  readonly requestedAt: number;
  /** When it left the queue, if it came from there. */
  readonly dequeuedAt: number;
}

export interface Queued {
  readonly region: RegionId;
  /**
   * `election`: it has no leader. `failover`: a store has failed or returned. `check`: a leader
   * check was rejected or missed.
   */
  readonly reason: "election" | "failover" | "check";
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
  queued: tree.empty(),
  contacts: new Map(),
});

export function withAwake(activity: Activity, entry: Awake): Activity {
  const key = idKey(entry.region);
  return {
    awake: tree.set(activity.awake, key, entry),
    hibernating: tree.remove(activity.hibernating, key),
    queued: tree.remove(activity.queued, key),
    contacts: activity.contacts,
  };
}

export function withHibernating(activity: Activity, region: RegionId, nowMs: number): Activity {
  const key = idKey(region);
  return {
    awake: tree.remove(activity.awake, key),
    hibernating: tree.set(activity.hibernating, key, nowMs),
    queued: tree.remove(activity.queued, key),
    contacts: activity.contacts,
  };
}

export function withQueued(activity: Activity, entry: Queued): Activity {
  const key = idKey(entry.region);
  return {
    awake: tree.remove(activity.awake, key),
    hibernating: activity.hibernating,
    queued: tree.set(activity.queued, key, entry),
    contacts: activity.contacts,
  };
}

export function withoutRegion(activity: Activity, region: RegionId): Activity {
  const key = idKey(region);
  return {
    awake: tree.remove(activity.awake, key),
    hibernating: tree.remove(activity.hibernating, key),
    queued: tree.remove(activity.queued, key),
    contacts: activity.contacts,
  };
}
