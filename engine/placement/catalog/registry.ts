/**
 * Which regions there are: by key and by id, never two over the same key. Fed by heartbeats on the
 * leader, and by commands in the replicated state, which holds the same collection without leaders.
 * A registry is a value: a new leader starts from the replicated one by keeping a reference.
 *
 * The rule it upholds: what is older never replaces what is newer, whatever order facts come in.
 */
import type { Key } from "../../base/bytes.ts";
import { EMPTY_KEY, inRange } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { IdMap } from "../../base/id-map.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import type { Peer, Region } from "../../protocol/gen/metapb.ts";
import type { PeerStats } from "../../protocol/gen/pdpb.ts";

/** A region and what its leader last said of it. */
export interface RegionInfo {
  readonly region: Region;
  /** Undefined until a leader has been heard of. */
  readonly leader: Peer | undefined;
  /** The region's Raft term when the leader spoke; 0 where none has. */
  readonly term: number;
  /** Peers that lag too far behind to count. */
  readonly pendingPeers: readonly Peer[];
  /** Peers that the leader has not heard from, and for how long. */
  readonly downPeers: readonly PeerStats[];
  /** Size in MiB and number of keys, as estimated by the store. */
  readonly approximateSize: number;
  readonly approximateKeys: number;
  /** The size before it was rounded for the schedulers. It is 0 until the store has measured it. */
  readonly approximateBytes: number;
}

/** What one store carries, as far as the registry knows. */
export interface StoreLoad {
  readonly peers: number;
  readonly leaders: number;
  /** In MiB, by `sizeOf`. */
  readonly size: number;
  readonly leaderSize: number;
  readonly pendingPeers: number;
  /** The sum of `approximateBytes`, and the number of peers whose regions have none. */
  readonly bytes: number;
  readonly unmeasured: number;
}

export interface Registry {
  /** By start key. Ranges do not overlap; there may be holes. */
  readonly byStart: Tree<RegionInfo>;
  /** The same regions by id. */
  readonly ids: IdMap<RegionInfo>;
  /** The loads, by store id. */
  readonly loads: IdMap<StoreLoad>;
  /** By store id: the ids of the regions that have a peer there. */
  readonly byStore: IdMap<IdMap<number>>;
}

export const NO_LOAD: StoreLoad = {
  peers: 0,
  leaders: 0,
  size: 0,
  leaderSize: 0,
  pendingPeers: 0,
  bytes: 0,
  unmeasured: 0,
};

export const emptyRegistry = (): Registry => ({
  byStart: tree.empty(),
  ids: idMap.empty(),
  loads: idMap.empty(),
  byStore: idMap.empty(),
});

const NONE: readonly never[] = [];

/** A region of which only the metadata is known. */
export const unreported = (region: Region): RegionInfo => ({
  region,
  leader: undefined,
  term: 0,
  pendingPeers: NONE,
  downPeers: NONE,
  approximateSize: 0,
  approximateKeys: 0,
  approximateBytes: 0,
});

/**
 * Takes `info` in, in place of everything it overlaps; or undefined where the registry knows better
 * or the range is empty.
 */
export function put(registry: Registry, info: RegionInfo): Registry | undefined {
  const { startKey, endKey } = info.region;
  if (endKey !== EMPTY_KEY && startKey >= endKey) return undefined;
  const origin = byId(registry, info.region.id);
  if (origin !== undefined && isOlder(info, origin)) return undefined;
  if (origin?.region.startKey === startKey && origin.region.endKey === endKey) {
    return isSameReport(origin, info) ? registry : replace(registry, origin, info);
  }
  const overlapping = overlaps(registry, info.region);
  const version = versionOf(info.region);
  for (const other of overlapping) {
    if (other.region.id !== info.region.id && versionOf(other.region) > version) return undefined;
  }
  const byStart = tree.edit(registry.byStart);
  let { ids, loads, byStore } = registry;
  const isElsewhere = origin !== undefined && !overlapping.includes(origin);
  for (const old of isElsewhere ? [...overlapping, origin] : overlapping) {
    byStart.remove(old.region.startKey);
    ids = idMap.remove(ids, old.region.id);
    loads = recount(loads, old, undefined);
    byStore = reindex(byStore, old.region.id, old.region.peers, NONE);
  }
  byStart.set(startKey, info);
  return {
    byStart: byStart.done(),
    ids: idMap.set(ids, info.region.id, info),
    loads: recount(loads, undefined, info),
    byStore: reindex(byStore, info.region.id, NONE, info.region.peers),
  };
}

/** `info` in place of an older report of the same region and range. */
const replace = (registry: Registry, old: RegionInfo, info: RegionInfo): Registry => ({
  byStart: tree.set(registry.byStart, info.region.startKey, info),
  ids: idMap.set(registry.ids, info.region.id, info),
  loads: recount(registry.loads, old, info),
  byStore: reindex(registry.byStore, info.region.id, old.region.peers, info.region.peers),
});

/** Most heartbeats repeat the last one, and change nothing. */
const isSameReport = (a: RegionInfo, b: RegionInfo): boolean =>
  a.term === b.term &&
  a.leader?.id === b.leader?.id &&
  a.approximateSize === b.approximateSize &&
  a.approximateBytes === b.approximateBytes &&
  a.approximateKeys === b.approximateKeys &&
  a.pendingPeers.length + b.pendingPeers.length + a.downPeers.length + b.downPeers.length === 0 &&
  !isNewerEpoch(b.region, a.region) &&
  a.region.isInFlashback === b.region.isInFlashback &&
  a.region.flashbackStartTs === b.region.flashbackStartTs &&
  a.region.peers.length === b.region.peers.length &&
  a.region.peers.every(({ id, storeId, role }, i) => {
    const other = b.region.peers[i]!;
    return id === other.id && storeId === other.storeId && role === other.role;
  });

function reindex(
  index: Registry["byStore"],
  region: number,
  before: readonly Peer[],
  after: readonly Peer[],
): Registry["byStore"] {
  let byStore = index;
  for (const { storeId } of [...before, ...after]) {
    const isThere = after.some((peer) => peer.storeId === storeId);
    if (isThere === before.some((peer) => peer.storeId === storeId)) continue;
    const regions = idMap.get(byStore, storeId) ?? idMap.empty<number>();
    byStore = idMap.set(
      byStore,
      storeId,
      isThere ? idMap.set(regions, region, region) : idMap.remove(regions, region),
    );
  }
  return byStore;
}

export const regionsOn = (registry: Registry, store: number): IdMap<number> =>
  idMap.get(registry.byStore, store) ?? idMap.empty();

/** In MiB. As in PD, an empty region counts as one. */
export const sizeOf = (info: RegionInfo): number => Math.max(info.approximateSize, 1);

/** The region that holds `key`. */
export function byKey(registry: Registry, key: Key): RegionInfo | undefined {
  const cursor = tree.seek(registry.byStart, key);
  if (cursor.valid && cursor.key === key) return cursor.value;
  const before = tree.seekBefore(registry.byStart, key);
  // Nothing starts before the empty key, for which `seekBefore` means the last region.
  if (key === EMPTY_KEY || !before.valid) return undefined;
  const { region } = before.value;
  return inRange(key, region.startKey, region.endKey) ? before.value : undefined;
}

/** The region that ends where the one that holds `key` starts. */
export function beforeKey(registry: Registry, key: Key): RegionInfo | undefined {
  const start = byKey(registry, key)?.region.startKey;
  if (start === undefined || start === EMPTY_KEY) return undefined;
  const before = tree.seekBefore(registry.byStart, start);
  return before.valid && before.value.region.endKey === start ? before.value : undefined;
}

export function byId(registry: Registry, id: number): RegionInfo | undefined {
  return idMap.get(registry.ids, id);
}

/** Regions that touch [start, end) in ascending order, at most `limit`; 0 is no limit. */
export function scan(
  registry: Registry,
  start: Key,
  end: Key,
  limit: number,
): readonly RegionInfo[] {
  const found: RegionInfo[] = [];
  const holding = byKey(registry, start);
  const from = holding === undefined ? start : holding.region.startKey;
  for (const [, info] of tree.entries(registry.byStart, from, end)) {
    if (limit > 0 && found.length === limit) break;
    found.push(info);
  }
  return found;
}

export function* all(registry: Registry): IterableIterator<RegionInfo> {
  for (const [, info] of tree.entries(registry.byStart)) yield info;
}

export const size = (registry: Registry): number => registry.byStart.size;

/** Whether every key is in a known region, whose leader has reported. */
export const allReported = (registry: Registry): boolean =>
  reportedCount(registry) === size(registry) && !hasHoles(registry);

/** A new region is missing from the time its parent reports the split until it has a leader. */
function hasHoles(registry: Registry): boolean {
  let end = EMPTY_KEY;
  for (const { region } of all(registry)) {
    if (region.startKey !== end) return true;
    end = region.endKey;
  }
  return end !== EMPTY_KEY;
}

export const reportedCount = ({ loads }: Registry): number =>
  idMap.values(loads).reduce((sum, { leaders }) => sum + leaders, 0);

export const loadOf = (registry: Registry, store: number): StoreLoad =>
  idMap.get(registry.loads, store) ?? NO_LOAD;

export const versionOf = (region: Region): number => region.regionEpoch?.version ?? 0;
export const confVerOf = (region: Region): number => region.regionEpoch?.confVer ?? 0;

/**
 * Whether the epoch of `region` is in both counts at least that of `other`, and in one above it.
 */
export function isNewerEpoch(region: Region, other: Region): boolean {
  const versions = versionOf(region) - versionOf(other);
  const changes = confVerOf(region) - confVerOf(other);
  return versions >= 0 && changes >= 0 && versions + changes > 0;
}

function isOlder(info: RegionInfo, origin: RegionInfo): boolean {
  if (versionOf(info.region) < versionOf(origin.region)) return true;
  if (confVerOf(info.region) < confVerOf(origin.region)) return true;
  return info.term < origin.term && !isNewerEpoch(info.region, origin.region);
}

/** Regions that share a key with `region`, itself among them. */
function overlaps(registry: Registry, region: Region): readonly RegionInfo[] {
  return scan(registry, region.startKey, region.endKey, 0);
}

/** The loads with `before` replaced by `after`. Peers that count the same in both are skipped. */
function recount(
  start: IdMap<StoreLoad>,
  before: RegionInfo | undefined,
  after: RegionInfo | undefined,
): IdMap<StoreLoad> {
  let loads = start;
  const count = Math.max(before?.region.peers.length ?? 0, after?.region.peers.length ?? 0);
  for (let i = 0; i < count; i++) {
    const old = before?.region.peers[i];
    const peer = after?.region.peers[i];
    const removed = before && old ? loadOfPeer(before, old) : NO_LOAD;
    const added = after && peer ? loadOfPeer(after, peer) : NO_LOAD;
    const isSameStore = old?.storeId === peer?.storeId;
    if (old !== undefined)
      loads = adjust(loads, old.storeId, removed, isSameStore ? added : NO_LOAD);
    if (peer !== undefined && !isSameStore) loads = adjust(loads, peer.storeId, NO_LOAD, added);
  }
  return loads;
}

function loadOfPeer(info: RegionInfo, peer: Peer): StoreLoad {
  const leaders = info.leader?.id === peer.id ? 1 : 0;
  const pendingPeers = info.pendingPeers.some(({ id }) => id === peer.id) ? 1 : 0;
  return {
    peers: 1,
    leaders,
    size: sizeOf(info),
    leaderSize: leaders * sizeOf(info),
    pendingPeers,
    bytes: info.approximateBytes,
    unmeasured: Number(info.approximateBytes === 0),
  };
}

function adjust(
  loads: IdMap<StoreLoad>,
  store: number,
  removed: StoreLoad,
  added: StoreLoad,
): IdMap<StoreLoad> {
  if (
    removed.size === added.size &&
    removed.bytes === added.bytes &&
    removed.leaders === added.leaders &&
    removed.pendingPeers === added.pendingPeers
  )
    return loads;
  const load = idMap.get(loads, store) ?? NO_LOAD;
  return idMap.set(loads, store, {
    peers: load.peers - removed.peers + added.peers,
    leaders: load.leaders - removed.leaders + added.leaders,
    size: load.size - removed.size + added.size,
    leaderSize: load.leaderSize - removed.leaderSize + added.leaderSize,
    pendingPeers: load.pendingPeers - removed.pendingPeers + added.pendingPeers,
    bytes: load.bytes - removed.bytes + added.bytes,
    unmeasured: load.unmeasured - removed.unmeasured + added.unmeasured,
  });
}
