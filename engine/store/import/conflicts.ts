/**
 * Tables are ingested as they are, so their versions must be the newest of their keys. A lock in
 * their range, or a record of one of their keys at or above their least timestamp, needs the work
 * of `mvcc/command/import.ts` instead.
 */
import type { Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import type { KeyRange } from "../../base/range.ts";
import * as tree from "../../base/tree.ts";
import { isRecordKey, keyOfVersion, timestampOfVersion } from "../../mvcc/keys.ts";
import type { Replica } from "../../region/replica.ts";
import { tryRead } from "../../region/try-read.ts";
import { LOOKUP_WORK, ReadBudget } from "../../storage/read-budget.ts";
import type { ReadView } from "../../storage/table/cache.ts";
import { heldBy } from "../locks/memory.ts";
import { budgetedView, takeSnapshot } from "../reads/snapshot.ts";
import { chargeWork } from "../reads/work.ts";
import type { Checking } from "./state.ts";
import type { ImportTurn } from "./turn.ts";

type Found = "none" | "conflict" | Pick<Checking, "cf" | "from">;

/** Searches one slice. Returns where the next one begins, unless the search is over. */
export function searchConflicts(
  turn: ImportTurn,
  stream: Ticket,
  replica: Replica,
  { staged, cf, from }: Checking,
  { start, end }: KeyRange,
  minTs: bigint,
): Found {
  const held = heldBy(turn, replica)?.locks;
  if (held !== undefined && (tree.ceiling(held, start)?.key ?? end) < end) return "conflict";
  const budget = new ReadBudget(turn.work.config.sliceWork, cf);
  const isUploaded = (view: ReadView, key: Key): boolean =>
    staged.tables.some((table) => {
      if (table.cf !== "write" || !view.mayContain(table, key)) return false;
      budget.used += LOOKUP_WORK;
      return view.ceiling(table, key)?.[0].startsWith(key) === true;
    });
  const conflicts = (view: ReadView, stored: Key): boolean =>
    cf === "lock"
      ? isRecordKey(cf, stored)
      : (timestampOfVersion(stored) ?? 0n) >= minTs && isUploaded(view, keyOfVersion(stored));
  const snapshot = takeSnapshot(turn, replica, false);
  const search = (view: ReadView): Found => {
    const cursor = budgetedView(snapshot, view, budget).cursor(cf, { lower: from, upper: end });
    cursor.seek(from);
    while (cursor.valid && !conflicts(view, cursor.key)) cursor.next();
    if (cursor.valid) return "conflict";
    if (cursor.stoppedAt !== undefined) return { cf, from: cursor.stoppedAt };
    return cf === "lock" ? { cf: "write", from: start } : "none";
  };
  const read = tryRead(turn, "import", stream, search, { continues: true });
  chargeWork(turn, "resumedReads", budget.used);
  if (read.type === "pending") return { cf, from };
  return read.type === "value" ? read.value : "conflict";
}
