/**
 * Removes raw values that have expired. The leaders of regions look for them in rounds, in each
 * tick a little, and have all replicas delete what they find, through the log. A compaction could
 * not do this by itself: a replica without a value that had just expired would decide a
 * compare-and-swap from before that moment otherwise than the replicas that still have it.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { isLeader } from "../../raft/query.ts";
import type { RawCommand } from "../../raw/command.ts";
import { isLive } from "../../raw/value.ts";
import { isSound } from "../../region/damage.ts";
import { propose } from "../../region/drive.ts";
import { encodeWrites } from "../../region/propose.ts";
import type { Replica } from "../../region/replica.ts";
import { verdictOf } from "../flow-control.ts";
import type { Verdict } from "../throttle.ts";
import type { StoreTurn } from "../turn.ts";

/** Values that are looked at in a tick, at most. */
const VALUES_AT_ONCE = 4096;

/** From the beginning of one round to that of the next at least, in milliseconds. */
const ROUND_MS = 600_000;

/** At every tick. */
export function removeExpired(turn: StoreTurn): void {
  if (!turn.config.raw.ttlEnabled || !isAllowed(verdictOf(turn))) return;
  const { expiry } = turn.collection;
  const next = turn.replicas.all().find(({ region }) => region.id > expiry.done);
  if (next !== undefined) {
    lookThrough(turn, next);
  } else if (turn.now.monotonicMs - expiry.begunAt >= ROUND_MS) {
    const begunAt = turn.now.monotonicMs;
    turn.collection = { ...turn.collection, expiry: { begunAt, done: 0, from: EMPTY_KEY } };
  }
}

/** What makes room may not wait for room. */
const isAllowed = (verdict: Verdict): boolean =>
  verdict.type === "full" ? verdict.isReserveOpen : verdict.type !== "refuse";

/** Goes on in the region where it was left, or passes it over. */
function lookThrough(turn: StoreTurn, replica: Replica): void {
  const { expiry } = turn.collection;
  const { startKey, endKey } = replica.region;
  const begin = expiry.from > startKey ? expiry.from : startKey;
  const next = isLeader(replica.raft) ? removeFrom(turn, replica, begin, endKey) : undefined;
  const place =
    next === undefined
      ? { done: replica.region.id, from: EMPTY_KEY }
      : { done: expiry.done, from: next };
  turn.collection = { ...turn.collection, expiry: { begunAt: expiry.begunAt, ...place } };
}

/** Looks at some values of [start, end); returns where to go on, if there are more. */
function removeFrom(turn: StoreTurn, replica: Replica, start: Key, end: Key): Key | undefined {
  const nowSeconds = Math.floor(turn.now.wallMs / 1000);
  const cursor = turn.data.snapshot().cursor("default", { lower: start, upper: end });
  const commands: RawCommand[] = [];
  let left = VALUES_AT_ONCE;
  for (cursor.seek(start); cursor.valid && left > 0; cursor.next()) {
    left -= 1;
    if (!isLive(cursor.value, true, nowSeconds)) commands.push(removal(cursor.key));
  }
  if (!isSound(turn)) return undefined;
  if (commands.length > 0) {
    const data = encodeWrites(turn, replica, commands);
    propose(turn, replica, [{ data, parts: [] }]);
  }
  return cursor.valid ? cursor.key : undefined;
}

/** To a compare-and-swap an expired value is none. One that was written since stays. */
const removal = (key: Key): RawCommand => ({
  type: "compare_and_swap",
  cf: "default",
  key,
  expected: undefined,
  replacement: undefined,
  expiresAt: 0,
});
