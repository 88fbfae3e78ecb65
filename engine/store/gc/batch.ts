/** One batch of the GC sweep. Its deletes go straight into the memtable, not through Raft. */
import type { KeyRange } from "../../base/range.ts";
import { earlierExpiry } from "../../mvcc/expiry.ts";
import { sweep, type Swept, type WithinKey } from "../../mvcc/sweep.ts";
import { noteCollected } from "../../region/collected.ts";
import { tryRead } from "../../region/try-read.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import { ENTRY_WORK, ReadBudget } from "../../storage/read-budget.ts";
import type { ReadResult, ReadView } from "../../storage/table/cache.ts";
import { candidatesIn } from "./candidates.ts";
import type { GcRound } from "./state.ts";
import type { GcTurn } from "./turn.ts";

/** A batch skips about this many tombstones, besides the records that it scans. */
const TOMBSTONES_PER_BATCH = 8192;

interface BatchOptions {
  readonly within?: WithinKey | undefined;
  readonly mayWait?: boolean;
  readonly urgentTables?: readonly number[] | undefined;
}

/** Scans about `limit` records of `range`, which must lie in one replica. */
export function sweepBatch(
  turn: GcTurn,
  range: KeyRange,
  { safePoint, keyspaces }: Pick<GcRound, "safePoint" | "keyspaces">,
  limit: number,
  { within, mayWait = false, urgentTables = [] }: BatchOptions = {},
): ReadResult<Swept> {
  const work = (4 * limit + TOMBSTONES_PER_BATCH) * ENTRY_WORK;
  const budget = new ReadBudget(work, "write");
  const stack = turn.data.current();
  const others = candidatesIn(
    stack,
    range,
    { safePoint, keyspaces },
    turn.regionConfig.manyEntries,
    mayWait,
    urgentTables,
  );
  const scan = (view: ReadView): Swept => {
    const candidates =
      others.leftOut === 0
        ? undefined
        : stackView(others.stack, view, new ReadBudget(work, "write"));
    const options = { keyspaces, budget, within, candidates };
    const swept = sweep(stackView(stack, view, budget), range, safePoint, limit, options);
    const expiresAtMs = earlierExpiry(swept.expiresAtMs ?? 0, others.expiresAtMs);
    return { ...swept, newer: swept.newer || others.newer, expiresAtMs };
  };
  const read = tryRead(turn, "gc", 0, scan, { continues: true });
  if (read.type !== "value") return read;
  const { operations, collectedTs = 0n } = read.value;
  noteCollected(turn, range, collectedTs);
  for (const operation of operations) turn.data.perform(operation);
  turn.gc = { ...turn.gc, removed: turn.gc.removed + operations.length };
  return read;
}
