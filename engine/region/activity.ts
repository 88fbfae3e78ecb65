/** Which replicas of a store are ticked, which hibernate and which wait. Times are monotonic. */
import type { RegionId, StoreId } from "../base/ids.ts";
import * as idMap from "../base/id-map.ts";

/**
 * Every replica is awake, hibernating, or queued for an election. A hibernating replica may also be
 * queued for another reason.
 */
export interface Activity {
  readonly awake: idMap.IdMap<Awake>;
  /** When hibernation began or, on a follower, when its leader last confirmed it. */
  readonly hibernating: idMap.IdMap<number>;
  /** Hibernating leaders with writes that their followers are not known to have applied. */
  readonly replicating: idMap.IdMap<Replicating>;
  /** Replicas that are not ticked until they get a slot (`store/leases/wake-queue.ts`). */
  readonly queued: idMap.IdMap<Queued>;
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

/** The leader wakes unless `index` is replicated within a heartbeat interval after `since`. */
export interface Replicating {
  readonly region: RegionId;
  readonly index: number;
  readonly since: number;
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
  /** When the store last sent a lease message. */
  readonly seenAt: number;
  /** When a region last depended on it. */
  readonly neededAt: number;
  /** The support of this store's followers for that store's leaders, and the reverse. */
  readonly given: GivenSupport | undefined;
  readonly received: ReceivedSupport | undefined;
}

/** Each follower that has accepted a request in this epoch supports its leader until it wakes. */
export interface GivenSupport {
  readonly epoch: number;
  /** The number of the last response. */
  readonly number: number;
  /** Followers that have woken. Each response names them until one is acknowledged. */
  readonly withdrawn: idMap.IdMap<Withdrawal>;
}

export interface Withdrawal {
  readonly region: RegionId;
  /** The last response that did not name it. */
  readonly after: number;
}

export interface ReceivedSupport {
  /** The other store's start and epoch, and the number of its last response. */
  readonly start: number;
  readonly epoch: number;
  readonly number: number;
  /** Stands for that start and epoch in `Progress.supportEpoch`. Never 0, and never used again. */
  readonly id: number;
  /** When that start was first seen. */
  readonly startSeenAt: number;
  /** When the request was sent that this response answered. */
  readonly echoedMs: number;
  /** Until when that response counts towards leases. */
  readonly leaseUntilMs: number;
}

export const noActivity = (): Activity => ({
  awake: idMap.empty(),
  hibernating: idMap.empty(),
  replicating: idMap.empty(),
  queued: idMap.empty(),
  contacts: new Map(),
});

export function withAwake(activity: Activity, entry: Awake): Activity {
  const { region } = entry;
  return {
    awake: idMap.set(activity.awake, region, entry),
    hibernating: idMap.remove(activity.hibernating, region),
    replicating: idMap.remove(activity.replicating, region),
    queued: idMap.remove(activity.queued, region),
    contacts: activity.contacts,
  };
}

export function withHibernating(activity: Activity, region: RegionId, nowMs: number): Activity {
  return {
    awake: idMap.remove(activity.awake, region),
    hibernating: idMap.set(activity.hibernating, region, nowMs),
    replicating: activity.replicating,
    queued: idMap.remove(activity.queued, region),
    contacts: activity.contacts,
  };
}

export function withQueued(activity: Activity, entry: Queued): Activity {
  const { region } = entry;
  return {
    awake: idMap.remove(activity.awake, region),
    hibernating: activity.hibernating,
    replicating: activity.replicating,
    queued: idMap.set(activity.queued, region, entry),
    contacts: activity.contacts,
  };
}

export function withoutRegion(activity: Activity, region: RegionId): Activity {
  return {
    awake: idMap.remove(activity.awake, region),
    hibernating: idMap.remove(activity.hibernating, region),
    replicating: idMap.remove(activity.replicating, region),
    queued: idMap.remove(activity.queued, region),
    contacts: activity.contacts,
  };
}

export const withReplicating = (
  { awake, hibernating, queued, contacts }: Activity,
  replicating: Activity["replicating"],
): Activity => ({ awake, hibernating, replicating, queued, contacts });

export function withContactOf(
  { awake, hibernating, replicating, queued, contacts: old }: Activity,
  store: StoreId,
  contact: Contact | undefined,
): Activity {
  const contacts = new Map(old);
  if (contact === undefined) contacts.delete(store);
  else contacts.set(store, contact);
  return { awake, hibernating, replicating, queued, contacts };
}
