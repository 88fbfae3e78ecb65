/** Splits that PD, the load or a large scan asks for. One that waits for the disk is resumed. */
import type { Key } from "../../base/bytes.ts";
import { isLeader } from "../../raft/query.ts";
import { epochOf } from "../../region/descriptor.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { splitKeys } from "../../region/split.ts";
import { isWaiting, tryRead } from "../../region/try-read.ts";
import { stackOf } from "../../storage/state.ts";
import { findSplitKeys, sizeOf } from "./checker.ts";
import { askForIds, isSplitting, keepsRawSplitKeys } from "./propose.ts";
import type { WaitingSplit } from "./state.ts";
import type { SplitTurn } from "./turn.ts";
import { regionData, wholeKeyFrom } from "./whole-keys.ts";

const canSplit = (turn: SplitTurn, replica: Replica): boolean =>
  !replica.region.isInFlashback && replica.damaged === undefined && !isSplitting(turn, replica);

/** The placement driver orders a split at exactly `keys`, or in half by size if there are none. */
export function onSplitOrder(turn: SplitTurn, replica: Replica, keys: readonly Key[]): void {
  if (keys.length === 0) splitBySize(turn, replica, Number.POSITIVE_INFINITY, 1);
  else if (canSplit(turn, replica)) askForIds(turn, replica, undefined, keys, true);
}

/**
 * Splits at the first stored key from each of `keys` on, which come from requests. A key behind all
 * data of the region is taken as it is. False if the region cannot be split now.
 */
export function splitNear(turn: SplitTurn, replica: Replica, keys: readonly Key[]): boolean {
  const { region } = replica;
  const wanted = splitKeys(region, keys);
  if (wanted.length === 0 || !canSplit(turn, replica)) return false;
  const data = regionData(stackOf(turn.storage), region, keepsRawSplitKeys(turn));
  const read = tryRead(turn, "split_keys", region.id, (view) =>
    wanted.map((key) => wholeKeyFrom(data, view, key) ?? key),
  );
  if (read.type === "value") askForIds(turn, replica, undefined, read.value);
  else noteWaiting(turn, replica, { type: "near", keys });
  return read.type !== "corrupt";
}

/** Splits off up to `atOnce` regions of `targetBytes`, or of half the region if that is less. */
export function splitBySize(
  turn: SplitTurn,
  replica: Replica,
  targetBytes: number,
  atOnce: number,
): void {
  const size = sizeOf(turn, replica);
  if (size === undefined || size.bytes === 0 || !canSplit(turn, replica)) return;
  const target = Math.min(size.bytes * 0.45, targetBytes);
  // A border behind nearly all data is taken only if there is no other.
  const limits = [target / 4, 1].map((rest) => ({ target, max: target + rest }));
  const found = findSplitKeys(turn, replica, size, "bytes", limits, atOnce);
  if (found === undefined) noteWaiting(turn, replica, { type: "by_size", targetBytes, atOnce });
  else askForIds(turn, replica, undefined, found.boundaries);
}

function noteWaiting(turn: SplitTurn, replica: Replica, request: WaitingSplit["request"]): void {
  const split = { region: regionId(replica), version: epochOf(replica.region).version, request };
  const others = turn.sizes.waiting.filter(({ region }) => region !== split.region);
  const waiting = [...others, split].filter(({ region }) => isWaiting(turn, "split_keys", region));
  turn.sizes = { ...turn.sizes, waiting };
}

/** The blocks for which the region's reader of split keys has waited have arrived. */
export function resumeSplit(turn: SplitTurn, replica: Replica): void {
  const split = turn.sizes.waiting.find(({ region }) => region === regionId(replica));
  if (split === undefined) return;
  turn.sizes = { ...turn.sizes, waiting: turn.sizes.waiting.filter((other) => other !== split) };
  if (!isLeader(replica.raft) || split.version !== epochOf(replica.region).version) return;
  const { request } = split;
  if (request.type === "near") splitNear(turn, replica, request.keys);
  else splitBySize(turn, replica, request.targetBytes, request.atOnce);
}
