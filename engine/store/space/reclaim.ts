/**
 * Periodic space reclamation. Deletes are small, so they never fill a memtable or a level: the
 * flushes and compactions that free their space are started by time.
 */
import { limitRecords } from "../../region/record-limit.ts";
import { isEmpty } from "../../storage/lsm/memtable/memtable.ts";
import type { Memtable } from "../../storage/lsm/types.ts";
import { stepDisk } from "../disk/io.ts";
import { isMemoryLow, lacksSpace } from "../flow/control.ts";
import { isDiskFull, reportDiskFull } from "../flow/disk-full.ts";
import { isCatchingUp, periodMs, tableBytesOf, tickCatchUp } from "./catch-up.ts";
import { limitLog } from "./log-limit.ts";
import { truncateFlushedLogs, untruncatedReplicas } from "./log-retention.ts";
import { continueSampling, startSampling } from "./obsolete-data.ts";
import { deleteExpired, FULL_SCAN_MS } from "./ttl.ts";
import type { SpaceTurn } from "./turn.ts";
import { rawSeconds } from "../timestamps/raw-clock.ts";
import type { StoreConfig } from "../types.ts";
import { dueAt } from "../context.ts";

/** A store flushes at least once in this many checks. */
const CHECKS_PER_FLUSH = 6;
/** A smaller memtable makes a table that is as fast to read. */
const KEPT_MEMTABLE_BYTES = 1 << 20;
/** The interval of checks on a full disk, at most. */
const FULL_CHECK_MS = 1000;
/** The share of free space that merges may fill. The log and flushes need the rest. */
const MERGE_SHARE = 3 / 4;

export const hasSpaceWork = ({ space, storage }: Pick<SpaceTurn, "space" | "storage">): boolean =>
  storage.tree.lacksSpace ||
  space.ttl.tables.length > 0 ||
  (space.startedAt ?? space.ttl.rest) !== undefined;

export const spaceDueAt = ({ space }: Pick<SpaceTurn, "space">, config: StoreConfig): number =>
  Math.min(
    dueAt(space.checkedAt, config.space.checkMs),
    dueAt(space.ttl.fullScanAt, config.region.raw.ttlEnabled ? FULL_SCAN_MS : 0),
  );

export function tickSpace(turn: SpaceTurn): void {
  const { checkMs } = turn.storeConfig.space;
  tickCatchUp(turn);
  if (checkMs === 0) return;
  limitMerges(turn);
  reportDiskFull(turn, lacksSpace(turn));
  const intervalMs = isDiskFull(turn) ? Math.min(checkMs, FULL_CHECK_MS) : checkMs;
  if (turn.now.monotonicMs - turn.space.checkedAt >= periodMs(turn, intervalMs)) check(turn);
  else if (isSamplingUrgent(turn)) startSampling(turn);
  continueSampling(turn);
  deleteExpired(turn);
}

function check(turn: SpaceTurn): void {
  const now = turn.now.monotonicMs;
  const { checkMs } = turn.storeConfig.space;
  const isIdle = turn.disk.idle.notified;
  let { flushedAt } = turn.space;
  const { memtable } = turn.storage;
  const hasEarlyDeletes =
    isCatchingUp(turn) && memtable.hasDeletes && now - flushedAt >= 2 * periodMs(turn, checkMs);
  const isDue = (isIdle && !isWorthKeeping(memtable)) || isDiskFull(turn) || hasEarlyDeletes;
  if (isDue || now - flushedAt >= CHECKS_PER_FLUSH * checkMs) {
    if (hasUnflushed(turn)) turn.wantsFreeze = true;
    flushedAt = now;
  }
  turn.space = { ...turn.space, checkedAt: now, flushedAt };
  if (isIdle || isMemoryLow(turn)) truncateFlushedLogs(turn);
  limitLog(turn);
  limitRecords(turn, rawSeconds(turn));
  startSampling(turn);
}

/**
 * Flushing a memtable without deletes would free little, and would move the recently written keys
 * to where reads are slower.
 */
const isWorthKeeping = ({ bytes, hasDeletes }: Memtable): boolean =>
  bytes >= KEPT_MEMTABLE_BYTES && !hasDeletes;

/** After a start and on a full disk, the next pass does not wait for a check. */
function isSamplingUrgent(turn: SpaceTurn): boolean {
  const { sampled, unsampled } = turn.space;
  const { version, toPurge } = turn.storage.tree;
  if (toPurge.length > 0) return false;
  if (unsampled !== undefined) return isCatchingUp(turn) || isDiskFull(turn);
  return isCatchingUp(turn) && sampled !== version;
}

const hasUnflushed = (turn: SpaceTurn): boolean =>
  !isEmpty(turn.storage.memtable) ||
  untruncatedReplicas(turn).some(({ applied, flushed }) => applied > flushed);

/** Updates the tree's limit when free space has changed by more than an eighth. */
function limitMerges(turn: SpaceTurn): void {
  const { version, maxMergeBytes } = turn.storage.tree;
  const room = (MERGE_SHARE * turn.disk.freeBytes) / turn.storage.config.lsm.compactions;
  const bytes = room > 2 * tableBytesOf(version) ? Infinity : Math.floor(room);
  if (bytes >= (7 / 8) * maxMergeBytes && bytes <= (9 / 8) * maxMergeBytes) return;
  stepDisk(turn, { type: "limit_merges", bytes });
}
