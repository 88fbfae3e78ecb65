/**
 * All replicas of one store: by region id, and by key range for those whose range is known. The
 * ranges are disjoint at all times.
 */
import { assert } from "../base/assert.ts";
import { idKey } from "../base/big-endian.ts";
import { EMPTY_KEY, type Key } from "../base/bytes.ts";
import type { RegionId } from "../base/ids.ts";
import * as idMap from "../base/id-map.ts";
import * as tree from "../base/tree.ts";
import { NEVER_MS } from "../raft/progress.ts";
import { promisedUntil } from "../raft/start.ts";
import type { RecoveredGroup } from "../storage/types.ts";
import { countedSlots } from "./applied-writes.ts";
import { isInitialized, overlaps } from "./descriptor.ts";
import { regionId, type Replica } from "./replica.ts";
import {
  type Activity,
  type AwakeReplica,
  noActivity,
  withAwake,
  withoutRegion,
} from "./activity.ts";
import { noWorklists, withChange, withUnfrozen, type Worklists } from "./worklists.ts";
import { boundariesOf, entriesOf, pendingWritesOf, sendsOf } from "./totals.ts";

/** As a value, between steps. */
export interface Replicas {
  readonly activity: Activity;
  /** The size of all Raft logs in memory, and the number of their entries. */
  readonly logBytes: number;
  readonly logEntries: number;
  /** Replicas that make or send a snapshot. */
  readonly sendingCount: number;
  /** Requests whose entries leaders have proposed and not applied yet. */
  readonly pendingWrites: number;
  /** The records of raw writes that have more than a few slots, and the sum of those. */
  readonly largeRecords: number;
  readonly recordedSlots: number;
  readonly worklists: Worklists;
  /** The greatest region or peer id; undefined if it must be searched again. */
  readonly maxId: number | undefined;
  /** The bounds of all known ranges; undefined if they must be collected again. */
  readonly boundaries: readonly Key[] | undefined;
  readonly byId: idMap.IdMap<Replica>;
  /** Start keys of known ranges. */
  readonly byStart: tree.Tree<RegionId>;
  /** Holds what the store must remember about destroyed replicas. */
  readonly tombstones: tree.Tree<Tombstone>;
  /**
   * Found on disk, but not yet made by the split that they come from: that entry is applied first.
   */
  readonly sleeping: tree.Tree<Sleeping>;
}

export interface Sleeping extends RecoveredGroup {
  /** When the group's promises to leaders end. Unknown for a group that was found on disk. */
  readonly promisedUntilMs?: number;
}

/** A replica that was here and may not come back: this peer, or an older one of the region. */
export interface Tombstone {
  readonly region: RegionId;
  /** Set only for region 0 (`store/leases/promises.ts`). */
  readonly promiseMs?: number;
  /** Set only for region 0 (`store/pd/directory-marks.ts`). */
  readonly issuedMs?: number;
  readonly peer: number;
  readonly confVer: number;
  readonly version: number;
  /** Set if a merge has given the data to this region. */
  readonly mergedInto?: RegionId;
}

export const noReplicas = (): Replicas => ({
  activity: noActivity(),
  logBytes: 0,
  logEntries: 0,
  sendingCount: 0,
  pendingWrites: 0,
  largeRecords: 0,
  recordedSlots: 0,
  worklists: noWorklists(),
  maxId: undefined,
  boundaries: undefined,
  byId: idMap.empty(),
  byStart: tree.empty(),
  tombstones: tree.empty(),
  sleeping: tree.empty(),
});

/**
 * The replicas while one step changes them. Those touched in the step are kept aside and written
 * back at its end; most steps touch one.
 */
export class Registry {
  activity: Activity;
  logBytes: number;
  logEntries: number;
  sendingCount: number;
  largeRecords: number;
  recordedSlots: number;
  worklists: Worklists;
  private pendingWrites: number;
  private knownMaxId: number | undefined;
  private knownBoundaries: Replicas["boundaries"];
  private byId: Replicas["byId"];
  private byStart: Replicas["byStart"];
  private tombstones: Replicas["tombstones"];
  private asleep: Replicas["sleeping"];
  /** The replica touched last, and the others before it, some of them outdated by `latest`. */
  private latest: Replica | undefined;
  private touched: Map<RegionId, Replica> | undefined;
  /** The last result of a search in `byId`. The requests of a step mostly name one region. */
  private lookedUp: Replica | undefined;
  /** The last result of a search in `activity.awake`, and the tree that was searched. */
  private lastAwake: AwakeReplica | undefined;
  private lastAwakeIn: Activity["awake"] | undefined;

  constructor(start: Replicas) {
    this.activity = start.activity;
    this.logBytes = start.logBytes;
    this.logEntries = start.logEntries;
    this.sendingCount = start.sendingCount;
    this.pendingWrites = start.pendingWrites;
    this.largeRecords = start.largeRecords;
    this.recordedSlots = start.recordedSlots;
    this.worklists = start.worklists;
    this.knownMaxId = start.maxId;
    this.knownBoundaries = start.boundaries;
    this.byId = start.byId;
    this.byStart = start.byStart;
    this.tombstones = start.tombstones;
    this.asleep = start.sleeping;
  }

  get(region: RegionId): Replica | undefined {
    const { latest } = this;
    if (latest !== undefined && regionId(latest) === region) return latest;
    const touched = this.touched?.get(region);
    if (touched !== undefined) return touched;
    const { lookedUp } = this;
    if (lookedUp !== undefined && regionId(lookedUp) === region) return lookedUp;
    return (this.lookedUp = idMap.get(this.byId, region));
  }

  awakeEntry(region: RegionId): AwakeReplica | undefined {
    const { awake } = this.activity;
    if (this.lastAwakeIn === awake && this.lastAwake?.region === region) return this.lastAwake;
    this.lastAwakeIn = awake;
    return (this.lastAwake = idMap.get(awake, region));
  }

  /** Adds or replaces. */
  put(replica: Replica): void {
    const region = regionId(replica);
    const before = this.get(region);
    if (before === replica) return;
    if (before === undefined) {
      this.activity = withAwake(this.activity, {
        region,
        busyAt: 0,
        requestedAt: NEVER_MS,
        dequeuedAt: NEVER_MS,
      });
      assert(this.tombstone(region)?.mergedInto === undefined, "a merged region does not return");
    }
    this.logBytes += replica.raft.log.bytes - (before?.raft.log.bytes ?? 0);
    this.logEntries += entriesOf(replica) - entriesOf(before);
    this.sendingCount += sendsOf(replica) - sendsOf(before);
    this.pendingWrites += pendingWritesOf(replica) - pendingWritesOf(before);
    if (before?.appliedWrites !== replica.appliedWrites) this.countRecord(before, replica);
    this.worklists = withChange(this.worklists, region, before, replica);
    if (before?.region !== replica.region || before.peer !== replica.peer)
      this.knownMaxId = undefined;
    this.index(before, replica);
    const { latest } = this;
    if (latest !== undefined && regionId(latest) !== region) {
      this.touched ??= new Map();
      this.touched.set(regionId(latest), latest);
    }
    this.latest = replica;
  }

  remove(replica: Replica, tombstone: Tombstone): void {
    this.drop(replica);
    this.bury(tombstone);
  }

  /** Puts a replica to sleep that nobody talks to and that has no data: only its vote is kept. */
  doze(replica: Replica): void {
    const { term, vote, log, writes } = replica.raft;
    assert(log.last === 0, "a replica that dozes has nothing to lose");
    assert(writes.length === 0, "the vote of a replica that dozes is durable");
    this.drop(replica);
    this.sleep({
      region: regionId(replica),
      hardState: { term, vote, commit: log.last },
      truncated: { index: log.base, term: log.baseTerm },
      entries: [],
      restored: undefined,
      tombstone: undefined,
      promisedUntilMs: promisedUntil(replica.raft),
    });
  }

  private drop(replica: Replica): void {
    const before = this.get(regionId(replica));
    this.logBytes -= before?.raft.log.bytes ?? 0;
    this.logEntries -= entriesOf(before);
    this.sendingCount -= sendsOf(before);
    this.pendingWrites -= pendingWritesOf(before);
    this.countRecord(before, undefined);
    this.worklists = withChange(this.worklists, regionId(replica), before, undefined);
    this.knownMaxId = undefined;
    this.activity = withoutRegion(this.activity, regionId(replica));
    this.write();
    this.byId = idMap.remove(this.byId, regionId(replica));
    this.lookedUp = undefined;
    this.knownBoundaries = undefined;
    this.unindex(replica);
  }

  tombstone(region: RegionId): Tombstone | undefined {
    return tree.get(this.tombstones, idKey(region));
  }

  /** Remembers a replica that was destroyed. */
  bury(tombstone: Tombstone): void {
    this.tombstones = tree.set(this.tombstones, idKey(tombstone.region), tombstone);
  }

  dropTombstone(region: RegionId): void {
    this.worklists = withUnfrozen(this.worklists, region);
    this.tombstones = tree.remove(this.tombstones, idKey(region));
  }

  sleeping(region: RegionId): Sleeping | undefined {
    return tree.get(this.asleep, idKey(region));
  }

  sleep(group: Sleeping): void {
    this.asleep = tree.set(this.asleep, idKey(group.region), group);
  }

  /** The split has been applied: what slept lives in a replica now. */
  awake(region: RegionId): void {
    this.asleep = tree.remove(this.asleep, idKey(region));
  }

  /** The replica whose known range holds `key`. */
  at(key: Key): Replica | undefined {
    const cursor = tree.seekBefore(this.byStart, `${key}\0` as Key);
    if (!cursor.valid) return undefined;
    const replica = this.found(cursor.value);
    const { endKey } = replica.region;
    return endKey === EMPTY_KEY || key < endKey ? replica : undefined;
  }

  /** The replica whose known range begins last before `key`. */
  before(key: Key): Replica | undefined {
    const cursor = tree.seekBefore(this.byStart, key);
    return cursor.valid ? this.found(cursor.value) : undefined;
  }

  /** Replicas whose known range shares a key with this one, in order. */
  overlapping(startKey: Key, endKey: Key): readonly Replica[] {
    const list: Replica[] = [];
    const before = tree.seekBefore(this.byStart, `${startKey}\0` as Key);
    const cursor = before.valid ? before : tree.first(this.byStart);
    for (; cursor.valid; cursor.next()) {
      const replica = this.found(cursor.value);
      if (overlaps(replica.region, { startKey, endKey })) list.push(replica);
      else if (endKey !== EMPTY_KEY && cursor.key >= endKey) break;
    }
    return list;
  }

  /** All replicas as they are now, in order of region. */
  all(): readonly Replica[] {
    this.write();
    return idMap.values(this.byId);
  }

  count(): number {
    this.write();
    return this.byId.size;
  }

  /** Returns the replicas in order of region id. */
  unsettled(): readonly Replica[] {
    return idMap.values(this.worklists.unsettled).map((region) => this.found(region));
  }

  /** The greatest region or peer id that any replica knows; 0 without replicas. */
  maxId(): number {
    if (this.knownMaxId !== undefined) return this.knownMaxId;
    let maxId = 0;
    for (const { region, peer } of this.all()) {
      maxId = Math.max(maxId, region.id, peer.id);
      for (const { id } of region.peers) maxId = Math.max(maxId, id);
    }
    return (this.knownMaxId = maxId);
  }

  /** The bounds of all known ranges in ascending order, without the empty key. */
  boundaries(): readonly Key[] {
    return (this.knownBoundaries ??= boundariesOf(this.overlapping(EMPTY_KEY, EMPTY_KEY)));
  }

  /** The replicas that are awake, in order of region. */
  active(): readonly Replica[] {
    const { awake, hibernating, queued } = this.activity;
    if (hibernating.size + queued.size === 0) return this.all();
    return idMap.values(awake).map(({ region }) => this.found(region));
  }

  /** The replicas with a greater region id, in order, as they were at the call. */
  *after(region: number): IterableIterator<Replica> {
    this.write();
    for (const [, replica] of idMap.entries(this.byId, region + 1)) yield replica;
  }

  /** The replicas as a value, between steps. */
  done(): Replicas {
    this.write();
    const { byId, byStart, tombstones, asleep: sleeping } = this;
    return {
      activity: this.activity,
      logBytes: this.logBytes,
      logEntries: this.logEntries,
      sendingCount: this.sendingCount,
      pendingWrites: this.pendingWrites,
      largeRecords: this.largeRecords,
      recordedSlots: this.recordedSlots,
      worklists: this.worklists,
      maxId: this.knownMaxId,
      boundaries: this.knownBoundaries,
      byId,
      byStart,
      tombstones,
      sleeping,
    };
  }

  private write(): void {
    const { latest, touched } = this;
    if (latest === undefined) return;
    if (touched === undefined) {
      this.byId = idMap.set(this.byId, regionId(latest), latest);
    } else {
      touched.set(regionId(latest), latest);
      const edit = idMap.edit(this.byId);
      for (const [region, replica] of touched) edit.set(region, replica);
      this.byId = edit.done();
      this.touched = undefined;
    }
    this.latest = undefined;
    this.lookedUp = undefined;
  }

  private countRecord(before: Replica | undefined, after: Replica | undefined): void {
    const removed = countedSlots(before?.appliedWrites);
    const added = countedSlots(after?.appliedWrites);
    this.largeRecords += Math.sign(added) - Math.sign(removed);
    this.recordedSlots += added - removed;
  }

  private index(before: Replica | undefined, after: Replica): void {
    if (before?.region === after.region) return;
    const { startKey, endKey } = after.region;
    if (before?.region.startKey !== startKey || before.region.endKey !== endKey)
      this.knownBoundaries = undefined;
    if (before !== undefined) this.unindex(before);
    if (isInitialized(after.region)) {
      this.byStart = tree.set(this.byStart, after.region.startKey, regionId(after));
    }
  }

  /** A start key may already be another's: after a split the new region has its parent's. */
  private unindex({ region }: Replica): void {
    if (isInitialized(region) && tree.get(this.byStart, region.startKey) === region.id) {
      this.byStart = tree.remove(this.byStart, region.startKey);
    }
  }

  private found(region: RegionId): Replica {
    const replica = this.get(region);
    assert(replica !== undefined, "the range index names a replica");
    return replica;
  }
}
