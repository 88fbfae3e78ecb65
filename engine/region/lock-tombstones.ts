/**
 * Keeps the tombstones of locks few, because every scan checks its whole range for locks. Nothing
 * here changes the result of a read, so replicas need not agree, and no read waits for the disk.
 */
import { inRange, type Key, keyAfter } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import { MANY_ENTRIES } from "../storage/lsm/memtable/memtable.ts";
import { stackView } from "../storage/lsm/reading/view.ts";
import { ENTRY_WORK, ReadBudget } from "../storage/read-budget.ts";
import type { KvOperation } from "../storage/types.ts";
import type { Bounds, KvView } from "../storage/view.ts";
import type { Replica } from "./replica.ts";
import { tryRead } from "./try-read.ts";
import type { Turn } from "./turn.ts";

/** The tombstones of one entry that are worth a range tombstone. */
export const MANY_TOMBSTONES = 64;
/** The search for the nearest lock passes at most so many entries for each of those tombstones. */
const SEARCHED_ENTRIES = 4;

const manyTombstones = (turn: Turn): number => turn.regionConfig.manyTombstones ?? MANY_TOMBSTONES;

const deletesLock = (operation: KvOperation): operation is KvOperation & { type: "delete" } =>
  operation.type === "delete" && operation.cf === "lock";

/**
 * False for each operation that deletes a lock which no table has. Every flush writes the few locks
 * that exist at that moment, so the key ranges of tables would call for a tombstone for each lock.
 */
export function findOlderLocks(
  turn: Turn,
  operations: readonly KvOperation[],
): readonly boolean[] | undefined {
  const { data } = turn;
  const many = manyTombstones(turn);
  const isLarge =
    data.lockEntries >= (turn.regionConfig.manyEntries ?? MANY_ENTRIES) ||
    (operations.length >= many && operations.filter(deletesLock).length >= many);
  if (turn.replaying || !isLarge || !operations.some(deletesLock)) return undefined;
  const read = tryRead(turn, "optional", 0, (view) =>
    operations.map((one) => !deletesLock(one) || data.mayBeOlder(view, "lock", one.key)),
  );
  return read.type === "value" ? read.value : undefined;
}

/**
 * The locks of a large transaction are flushed before it commits, and each leaves a tombstone. This
 * replaces those of `operations`, which are applied, with a range tombstone. It reaches to the
 * nearest locks on both sides, so that the ranges of successive entries unite.
 */
export function uniteLockTombstones(
  turn: Turn,
  { startKey: lower, endKey: upper }: Replica["region"],
  operations: readonly KvOperation[],
  older: readonly boolean[],
): void {
  const many = manyTombstones(turn);
  if (operations.length < many) return;
  const keys: Key[] = [];
  for (const [i, one] of operations.entries())
    if (older[i]! && deletesLock(one)) keys.push(one.key);
  if (keys.length < many) return;
  const stack = turn.data.current();
  const work = SEARCHED_ENTRIES * keys.length * ENTRY_WORK;
  const read = tryRead(turn, "optional", 0, (tables) => {
    const view = stackView(stack, tables, new ReadBudget(work, "lock"));
    return unlockedAround(
      view,
      { lower, upper },
      keys.toSorted((a, b) => (a < b ? -1 : 1)),
    );
  });
  if (read.type !== "value") return;
  const { start, end } = read.value;
  const covered = keys.filter((key) => inRange(key, start, end));
  if (covered.length >= many) turn.data.perform({ type: "delete_range", cf: "lock", start, end });
}

/**
 * The range around the middle of the ascending `keys` that has no lock, as far as the budget of
 * `view` shows it. On a side without any lock it ends with the keys, which keeps its table narrow.
 */
function unlockedAround(view: KvView, bounds: Bounds, keys: readonly Key[]): KeyRange {
  const key = keys[keys.length >> 1]!;
  const down = view.cursor("lock", bounds);
  down.seekBefore(key);
  const below = down.valid ? down.key : down.stoppedAt;
  const up = view.cursor("lock", bounds);
  up.seek(key);
  const above = up.valid ? up.key : up.stoppedAt;
  return {
    start: below === undefined ? keys[0]! : keyAfter(below),
    end: above ?? keyAfter(keys.at(-1)!),
  };
}
