/** Decides whether a disk alone can rebuild a group's data up to an entry. */
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import { decodeMeta } from "../../../engine/region/meta.ts";
import { INITIAL_INDEX } from "../../../engine/region/split.ts";
import { isSameIngestion } from "../../../engine/storage/lsm/staged.ts";
import { damagedSince } from "../../cluster/injected-damage.ts";
import type { World } from "../../kernel/world.ts";
import { type EntryId, historiesOf } from "./acknowledged.ts";
import { SyncedFiles, pendingSnapshot, storedIndex } from "./synced-files.ts";
import { termIn } from "./synced-log.ts";

/**
 * Says what the disk lacks, or returns undefined if it has a copy. With `isLogEnough` it judges
 * only the log, for a replica whose data a fault has damaged.
 */
export function lackOfCopy(
  world: World,
  files: SyncedFiles,
  group: number,
  { index, term }: EntryId,
  isLogEnough: boolean = false,
): string | undefined {
  const log = files.logs.get(group);
  if (
    log?.tombstone !== undefined &&
    !(isLogEnough && isOfOlderPeer(world, files, group, log.tombstone))
  )
    return "has destroyed its replica";
  let stored = log === undefined ? 0 : storedIndex(files, group);
  if (stored === 0 && group !== 0) {
    const lack = isLogEnough ? undefined : lackOfParent(world, files, group);
    if (lack !== undefined) return lack;
    stored = INITIAL_INDEX;
  }
  // By log matching, the last entry stands for all before it.
  if (stored < index && termIn(log, index) !== term) return "has not synced the entry";
  if (isLogEnough) return undefined;
  if (files.manifest.quarantined.has(group) && pendingSnapshot(files, group) === undefined)
    return "has quarantined its replica";
  const dependencies = historiesOf(world).groups.get(group)?.dependencies ?? [];
  for (let at = dependencies.length - 1; at >= 0 && dependencies[at]!.index > stored; at--) {
    const needed = dependencies[at]!;
    if (needed.index > index) continue;
    if ("tables" in needed) {
      if (!files.manifest.staged.some((staged) => isSameIngestion(staged, needed.tables)))
        return `lacks the tables of entry ${needed.index}`;
    } else if (sourceIndex(world, files, needed.source, group) < needed.preparedAt)
      return `lacks the data of region ${needed.source}, which entry ${needed.index} merges`;
  }
  return undefined;
}

/** A store also writes a tombstone when it creates an empty peer, to exclude all older ones. */
function isOfOlderPeer(
  world: World,
  { owner }: SyncedFiles,
  group: number,
  tombstone: Uint8Array,
): boolean {
  const peers = historiesOf(world).groups.get(group)?.region?.peers ?? [];
  const meta = decodeMeta(tombstone, world.wire);
  return (
    meta?.type === "tombstone" &&
    peers.some(({ id, storeId }) => storeId === owner && id > meta.tombstone.peer)
  );
}

/** Until its first flush, a new region exists only through a replay of its parent's split. */
function lackOfParent(world: World, files: SyncedFiles, region: number): string | undefined {
  const split = historiesOf(world).splits.get(region);
  if (split === undefined) return "has no data";
  const lack =
    storedIndex(files, split.parent) >= split.index
      ? "has kept only the other part"
      : lackOfCopy(world, files, split.parent, split);
  return lack && `cannot repeat the split of region ${split.parent}, because it ${lack}`;
}

/**
 * Whether a fault has damaged the store's replica of an ancestor before its split. After a merge
 * that this replica could not apply, the region lies outside the damaged range.
 */
export function hasDamagedAncestor(
  world: World,
  store: number,
  region: number,
  event: number,
): boolean {
  const split = historiesOf(world).splits.get(region);
  if (split === undefined) return false;
  const isParent = (one: Region): boolean =>
    one.id === split.parent && epochOf(one).version < split.version;
  return (
    damagedSince(world, store, event).some(isParent) ||
    hasDamagedAncestor(world, store, split.parent, event)
  );
}

/** The data of a destroyed source stays only if its tombstone names the target. */
function sourceIndex(world: World, files: SyncedFiles, source: number, target: number): number {
  const tombstone = files.logs.get(source)?.tombstone;
  const meta = tombstone && decodeMeta(tombstone, world.wire);
  const isCleared = meta?.type === "tombstone" && meta.tombstone.mergedInto !== target;
  return isCleared ? 0 : storedIndex(files, source);
}
