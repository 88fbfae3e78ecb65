/**
 * The split checker. It estimates the size of one leader's region per tick, since that may read
 * table indexes, and splits oversized regions. Heartbeats report the sizes.
 */
import type { Key } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { UnsplittableRegion } from "../../protocol/gen/pdpb.ts";
import { isLeader } from "../../raft/query.ts";
import { epochOf, isInitialized } from "../../region/descriptor.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { isWaiting, tryRead } from "../../region/try-read.ts";
import { withLists } from "../../region/worklists.ts";
import { type SizeEstimate, estimateSizes } from "../../storage/lsm/size-estimates.ts";
import { stackOf } from "../../storage/state.ts";
import { bytesOf, keysOf, middleKey, splitKeysBySize, sumOf } from "./split-keys.ts";
import { askForIds, isSplitting, keepsRawSplitKeys } from "./propose.ts";
import { regionData } from "./whole-keys.ts";
import type { SizeLimit, SplitConfig, StoreConfig } from "../types.ts";
import { reportSoon } from "../pd/report-soon.ts";
import type { SplitTurn } from "./turn.ts";
import type { RegionSize } from "./state.ts";
import { UncompressedBytes } from "../../base/sizes.ts";
import { dueAt } from "../context.ts";

/**
 * A split invalidates a snapshot, so it waits up to this many rounds for one, as in TiKV. A region
 * that takes longer is too large to send.
 */
const MOST_DELAYS = 3;

export const SPLIT_BY_SIZE = "region is too large: it will be split";

/** The estimate for the region's current range, if there is one. */
export function sizeOf({ sizes }: SplitTurn, replica: Replica): RegionSize | undefined {
  const size = idMap.get(sizes.known, regionId(replica));
  return size?.version === epochOf(replica.region).version ? size : undefined;
}

const MAX_REPORTED = 16;

/** The first regions that this store leads, that are far too large and have no split key. */
export function unsplittableRegions(turn: SplitTurn): readonly UnsplittableRegion[] {
  const found: UnsplittableRegion[] = [];
  // A region above its limit stays on this list.
  for (const region of idMap.values(turn.replicas.worklists.unmeasured)) {
    const replica = turn.replicas.get(region);
    const size = replica && isLeader(replica.raft) ? sizeOf(turn, replica) : undefined;
    if (size?.largeKey === undefined || !isFarTooLarge(turn.storeConfig.split, size)) continue;
    if (found.push({ regionId: region, key: size.largeKey }) === MAX_REPORTED) break;
  }
  return found;
}

export const hasSizeWork = ({ sizes }: Pick<SplitTurn, "sizes">): boolean =>
  sizes.done !== undefined;

export const sizesDueAt = ({ sizes }: Pick<SplitTurn, "sizes">, config: StoreConfig): number =>
  dueAt(sizes.begunAt, config.split.checkMs);

/** Continues the round, or starts one when it is due. `skipped` ticks preceded this one. */
export function measureRegions(turn: SplitTurn, skipped: number): void {
  const { checkMs } = turn.storeConfig.split;
  const now = turn.now.monotonicMs;
  if (turn.sizes.done === undefined) {
    if (checkMs === 0) return;
    const isDue = now - turn.sizes.begunAt >= checkMs;
    recheckNext(turn, isDue ? skipped : skipped + 1);
    if (!isDue) return;
    turn.sizes = { ...turn.sizes, begunAt: now, done: 0, rechecked: turn.sizes.rechecked ?? 0 };
  }
  const next = nextToMeasure(turn, turn.sizes.done ?? 0);
  if (next === undefined) return endRound(turn);
  turn.sizes = { ...turn.sizes, done: next.region.id };
  measure(turn, next);
}

/** GC and compactions shrink a region without a write to it. PD needs to know, to merge it. */
function recheckNext(turn: SplitTurn, count: number): void {
  const { known, begunAt, done, rechecked, waiting } = turn.sizes;
  if (rechecked === undefined || count === 0) return;
  const next: Replica[] = [];
  const { byId } = turn.replicas.done();
  const last = idMap.findId(byId, rechecked + 1, (replica) => next.push(replica) === count);
  turn.sizes = { known, begunAt, done, rechecked: last, waiting };
  for (const replica of next) recheck(turn, replica);
}

function recheck(turn: SplitTurn, replica: Replica): void {
  if (!isLeader(replica.raft) || isToMeasure(turn, replica)) return;
  const size = sizeOf(turn, replica);
  if (size === undefined || size.bytes === 0 || replica.damaged !== undefined) return;
  if (size.edit !== turn.storage.tree.manifest?.sequence) measure(turn, replica);
}

function nextToMeasure(turn: SplitTurn, done: number): Replica | undefined {
  for (const [, region] of idMap.entries(turn.replicas.worklists.unmeasured, done + 1)) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined && isToMeasure(turn, replica)) return replica;
  }
  return undefined;
}

/** Measures a region out of turn, if its size may have changed. */
export function refreshSize(turn: SplitTurn, replica: Replica): void {
  if (turn.storeConfig.split.checkMs > 0 && isToMeasure(turn, replica)) measure(turn, replica);
}

/** The table indexes for which a measurement or a recheck has waited have arrived. */
export function resumeMeasuring(turn: SplitTurn, replica: Replica): void {
  if (isToMeasure(turn, replica)) refreshSize(turn, replica);
  else recheck(turn, replica);
}

/**
 * Forgets the sizes of regions that this store no longer leads, and the changes it has measured.
 */
function endRound(turn: SplitTurn): void {
  const { replicas } = turn;
  const known = idMap.edit(turn.sizes.known);
  const unmeasured = idMap.edit(replicas.worklists.unmeasured);
  for (const region of idMap.values(replicas.worklists.unmeasured)) {
    const replica = replicas.get(region);
    if (replica === undefined || !isLeader(replica.raft)) known.remove(region);
    if (replica === undefined || !isToMeasure(turn, replica)) unmeasured.remove(region);
  }
  replicas.worklists = withLists(replicas.worklists, { unmeasured: unmeasured.done() });
  turn.sizes = { ...turn.sizes, known: known.done(), done: undefined };
}

/** Whether the region may have grown since, or waits for a split. */
function isToMeasure(turn: SplitTurn, replica: Replica): boolean {
  const { region, raft, damaged, applied } = replica;
  if (!isLeader(raft) || !isInitialized(region) || damaged !== undefined) return false;
  const size = sizeOf(turn, replica);
  return size?.applied !== applied || excessOf(turn.storeConfig.split, size) !== undefined;
}

function measure(turn: SplitTurn, replica: Replica): void {
  const estimates = estimatesIn(turn, replica);
  if (estimates === undefined) return;
  const size: RegionSize = {
    bytes: UncompressedBytes(Math.round(sumOf(estimates, bytesOf))),
    keys: Math.round(sumOf(estimates, keysOf(estimates))),
    applied: replica.applied,
    version: epochOf(replica.region).version,
    edit: turn.storage.tree.manifest?.sequence,
    delays: 0,
    largeKey: sizeOf(turn, replica)?.largeKey,
  };
  const excess = excessOf(turn.storeConfig.split, size);
  const delays = sizeOf(turn, replica)?.delays ?? 0;
  const isDelayed = excess !== undefined && replica.outgoing.length > 0 && delays < MOST_DELAYS;
  keep(turn, replica, isDelayed ? { ...size, delays: delays + 1 } : size);
  if (excess === undefined || isDelayed) return;
  if (replica.region.isInFlashback || isSplitting(turn, replica)) return;
  const found = findSplitKeys(turn, replica, size, excess);
  // The region is measured again when the blocks have arrived. Its delays must still count then.
  if (isWaiting(turn, "split_keys", regionId(replica))) keep(turn, replica, { ...size, delays });
  if (found === undefined) return;
  const { boundaries } = found;
  const largeKey = isFarTooLarge(turn.storeConfig.split, size) ? found.largeKey : undefined;
  if (largeKey !== size.largeKey) keep(turn, replica, { ...size, largeKey });
  const fields = { region: regionId(replica), bytes: size.bytes, keys: size.keys };
  if (largeKey !== undefined && size.largeKey === undefined) {
    const message = "region is too large and cannot be split: see rutile ctl health";
    turn.effects.push({ type: "log", level: "warn", message, fields });
  }
  if (boundaries.length === 0) return;
  askForIds(turn, replica, undefined, boundaries);
  turn.effects.push({
    type: "log",
    level: "info",
    message: SPLIT_BY_SIZE,
    fields: { ...fields, parts: boundaries.length + 1 },
  });
}

function keep(turn: SplitTurn, replica: Replica, size: RegionSize): void {
  if (size.bytes !== sizeOf(turn, replica)?.bytes) reportSoon(turn, regionId(replica));
  const { known, begunAt, done } = turn.sizes;
  turn.sizes = {
    ...turn.sizes,
    known: idMap.set(known, regionId(replica), size),
    begunAt,
    done,
  };
}

type Excess = "bytes" | "keys";

/** Which limit the region has reached. */
const excessOf = (split: SplitConfig, size: RegionSize): Excess | undefined =>
  size.bytes >= split.bytes.max ? "bytes" : size.keys >= split.keys.max ? "keys" : undefined;

/** Just above its limit, a region may lack a split key only because the estimates are coarse. */
const EXCESS_FACTOR = 1.25;

const isFarTooLarge = ({ bytes, keys }: SplitConfig, size: RegionSize): boolean =>
  size.bytes >= EXCESS_FACTOR * bytes.max || size.keys >= EXCESS_FACTOR * keys.max;

/** Each new region gets so many size estimates, but the old one gets `MAX_ESTIMATES` at most. */
const ESTIMATES_PER_REGION = 16;
const MAX_ESTIMATES = 128;

/**
 * Undefined if a block is corrupt, or is still being read. `largeKey` is set if there is no
 * boundary. All `limits` have the same target. It is a single read, because the end of one releases
 * the blocks that have arrived for its waiter.
 */
export function findSplitKeys(
  turn: SplitTurn,
  { region }: Replica,
  size: RegionSize,
  excess: Excess,
  limits: readonly SizeLimit[] = [turn.storeConfig.split[excess]],
  atOnce: number = turn.storeConfig.split.atOnce,
): { readonly boundaries: readonly Key[]; readonly largeKey?: Key } | undefined {
  const regions = Math.min(size[excess] / limits[0]!.target, MAX_ESTIMATES / ESTIMATES_PER_REGION);
  const grain = size.bytes / regions / ESTIMATES_PER_REGION;
  const range = { start: region.startKey, end: region.endKey };
  const data = regionData(stackOf(turn.storage), region, keepsRawSplitKeys(turn));
  const read = tryRead(turn, "split_keys", region.id, (view) => {
    const estimates = estimateSizes(data.stack, view, range, grain);
    if (view.reads.hasMissed) return undefined;
    const weigh = excess === "bytes" ? bytesOf : keysOf(estimates);
    const boundaries = splitKeysBySize(data, view, estimates, weigh, limits, atOnce);
    if (boundaries.length > 0) return { boundaries };
    return { boundaries, largeKey: middleKey(estimates, weigh) };
  });
  return read.type === "value" ? read.value : undefined;
}

/** Undefined if a table index is corrupt, or is still being read. */
function estimatesIn(turn: SplitTurn, { region }: Replica): readonly SizeEstimate[] | undefined {
  const range = { start: region.startKey, end: region.endKey };
  const stack = stackOf(turn.storage);
  const read = tryRead(turn, "region_size", region.id, (view) =>
    estimateSizes(stack, view, range, Number.POSITIVE_INFINITY),
  );
  return read.type === "value" ? read.value : undefined;
}
