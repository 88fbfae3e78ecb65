/**
 * The first seconds after a start. No progress of GC or of sampling is durable, and the process may
 * end before any timer is due. So a store with much data works at once, from random positions, and
 * its periods grow with its uptime (docs/design/storage.md#disk-space).
 */
import { below, seeded } from "../../base/prng.ts";
import type { Version } from "../../storage/lsm/types.ts";
import { COLUMN_FAMILIES } from "../../storage/types.ts";
import type { StoreConfig } from "../types.ts";
import type { SpaceTurn } from "./turn.ts";

const CATCH_UP_MS = 30_000;
/** A period is at most this share of the uptime. */
const PERIOD_SHARE = 1 / 4;

/** Tables up to this size are within the bound on disk space, whatever they hold. */
export const catchUpBytes = ({ memtableBytes }: StoreConfig): number =>
  Math.min(4 * memtableBytes, 32 << 20);

export function tableBytesOf({ sums }: Version): number {
  let bytes = 0;
  for (const cf of COLUMN_FAMILIES) for (const level of sums[cf]) bytes += level.bytes;
  return bytes;
}

export function tickCatchUp(turn: SpaceTurn): void {
  const { startedAt, ttl } = turn.space;
  if (startedAt === undefined) return;
  if (turn.now.monotonicMs - startedAt >= CATCH_UP_MS)
    turn.space = { ...turn.space, startedAt: undefined, ttl: { ...ttl, fullScanAt: -Infinity } };
  else if (tableBytesOf(turn.storage.tree.version) <= catchUpBytes(turn.storeConfig))
    turn.space = { ...turn.space, startedAt: undefined };
}

export const isCatchingUp = ({ space }: Pick<SpaceTurn, "space">): boolean =>
  space.startedAt !== undefined;

export function periodMs(
  { space, now }: Pick<SpaceTurn, "space" | "now">,
  usualMs: number,
): number {
  if (space.startedAt === undefined) return usualMs;
  return Math.min(usualMs, (now.monotonicMs - space.startedAt) * PERIOD_SHARE);
}

/** One of `count` positions, which differs from start to start. */
export const randomPosition = ({ seed, now }: SpaceTurn, count: number): number =>
  count === 0 ? 0 : below(seeded(`${seed}/${now.monotonicMs}`), count).value;
