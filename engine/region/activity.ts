/**
 * The hibernation state of a store: which replicas are ticked, which hibernate, which wait to be
 * woken, and the lease support that it exchanges with other stores
 * (`docs/design/raft.md#hibernation`). All times are milliseconds on this store's monotonic clock.
 */
import type { RegionId, StoreId } from "../base/ids.ts";
import * as idMap from "../base/id-map.ts";

/**
 * Every replica is awake, hibernating, or queued for an election. A hibernating replica may also be
 * queued for another reason.
 */
export interface Activity {
  /** The replicas that are ticked. */
  readonly awake: idMap.IdMap<AwakeReplica>;
  /** When each replica began to hibernate or, for a follower, when its leader last confirmed it. */
  readonly hibernating: idMap.IdMap<number>;
  /** Hibernating leaders with writes that their followers are not known to have applied. */
  readonly replicating: idMap.IdMap<ReplicationCheck>;
  /** Replicas that wait in the wake queue, and are not ticked (`store/leases/wake-queue.ts`). */
  readonly queued: idMap.IdMap<QueuedWake>;
  /** The stores that share a hibernating region with this one, and so exchange keepalives. */
  readonly contacts: ReadonlyMap<StoreId, StoreContact>;
}

/**
 * `busyAt` and `requestedAt` may be a heartbeat interval old, which saves an update per request.
 */
export interface AwakeReplica {
  readonly region: RegionId;
  /** When the replica last had work of any kind. */
  readonly busyAt: number;
  /** When the replica last had a client's request or an operator step. */
  readonly requestedAt: number;
  /** When the replica left the wake queue, or `NEVER_MS` if it woke without being queued. */
  readonly dequeuedAt: number;
}

/** The leader wakes unless `index` is replicated within a heartbeat interval after `since`. */
export interface ReplicationCheck {
  readonly region: RegionId;
  readonly index: number;
  readonly since: number;
}

export interface QueuedWake {
  readonly region: RegionId;
  /**
   * `election`: the replica has no leader. `failover`: the store of a peer has failed or returned.
   * `check`: the leader's periodic hibernate request was rejected, or did not arrive.
   */
  readonly reason: "election" | "failover" | "check";
}

/**
 * The keepalive exchange with one other store. A hibernating follower supports its leader: each
 * keepalive renews its promise not to vote for another candidate, and so the leader's lease.
 */
export interface StoreContact {
  /** When the last lease message from the other store arrived. */
  readonly seenAt: number;
  /** When a region last needed this exchange. Keepalives end some time after that. */
  readonly neededAt: number;
  /** The support that followers on this store give to leaders on the other store. */
  readonly given: GivenSupport | undefined;
  /** The support that leaders on this store receive from followers on the other store. */
  readonly received: ReceivedSupport | undefined;
}

export interface GivenSupport {
  /**
   * A follower that has accepted a hibernate request in this epoch supports its leader until it
   * wakes. A new epoch ends the support of all followers at once.
   */
  readonly epoch: number;
  /** The sequence number of the last response that this store has sent. */
  readonly lastResponse: number;
  /** Followers that have woken. Every response lists them, until one of those is acknowledged. */
  readonly withdrawn: idMap.IdMap<Withdrawal>;
  readonly start: LeaderStart;
}

/** The start of the other store whose leaders get this support. */
export interface LeaderStart {
  readonly incarnation: number;
  /**
   * When this incarnation replaced an earlier one. A follower that has not heard its leader since
   * then gives no support.
   */
  readonly since: number;
  /** `StoreContact.seenAt` before that. No response of an earlier epoch was sent later. */
  readonly earlierSeenAt: number;
}

export interface Withdrawal {
  readonly region: RegionId;
  /** The sequence number of the last response that was sent before the follower woke. */
  readonly afterResponse: number;
}

export interface ReceivedSupport {
  /** The random number that the other store drew when its process started. */
  readonly incarnation: number;
  /** The other store's `GivenSupport.epoch`. */
  readonly epoch: number;
  /** The sequence number of the last response that this store has accepted. */
  readonly lastResponse: number;
  /**
   * This store's id for the pair of incarnation and epoch, which leaders keep in
   * `Progress.supportEpoch`. It is never 0, and never reused.
   */
  readonly id: number;
  /** When the first response of this incarnation arrived. */
  readonly incarnationSeenAt: number;
  /** When this store sent the request that the last response answered. */
  readonly echoedMs: number;
  /** Until when the last response counts towards the leaders' leases. */
  readonly leaseUntilMs: number;
}

export const noActivity = (): Activity => ({
  awake: idMap.empty(),
  hibernating: idMap.empty(),
  replicating: idMap.empty(),
  queued: idMap.empty(),
  contacts: new Map(),
});

export function withAwake(activity: Activity, entry: AwakeReplica): Activity {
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

export function withQueued(activity: Activity, entry: QueuedWake): Activity {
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
  contact: StoreContact | undefined,
): Activity {
  const contacts = new Map(old);
  if (contact === undefined) contacts.delete(store);
  else contacts.set(store, contact);
  return { awake, hibernating, replicating, queued, contacts };
}
