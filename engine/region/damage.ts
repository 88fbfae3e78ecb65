/** Finds the replicas and ranges that a corrupt block affects. See also `quarantine.ts`. */
import { EMPTY_KEY } from "../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../base/range.ts";
import type { TableDamage } from "../storage/table/types.ts";
import type { Replica } from "./replica.ts";
import type { Turn } from "./turn.ts";
import { assert } from "../base/assert.ts";
import { damageIn } from "../storage/lsm/damage.ts";
import { tryRead } from "./try-read.ts";
import type { Wire } from "../base/wire.ts";
import type { Entry } from "../raft/types.ts";
import { readEntry } from "./command.ts";

/** The replicas in service that `damage` concerns. */
export const concerned = (turn: Turn, { start, end }: TableDamage): readonly Replica[] =>
  turn.replicas.overlapping(start, end).filter(({ damaged }) => damaged === undefined);

/**
 * The subranges of `damage`, found by a compaction, that a replica may still read. A block or table
 * may span many regions, and replicas that have since been replaced do not read it. If they were
 * quarantined too, each replacement would start a compaction that quarantines all of them again.
 */
export const exposed = (turn: Turn, damage: TableDamage): readonly TableDamage[] =>
  concerned(turn, damage).flatMap(({ region: { startKey, endKey } }) => {
    const subrange = within(damage, { start: startKey, end: endKey });
    return turn.data.isExposed(damage, subrange) ? [{ ...damage, ...subrange }] : [];
  });

/**
 * The subranges of `damage` outside this store's regions. No replica reads them and no snapshot
 * replaces them, so they must be cleared before a compaction can pass them.
 */
export function ownerless(turn: Turn, damage: TableDamage): readonly KeyRange[] {
  const gaps: KeyRange[] = [];
  let rest: KeyRange | undefined = damage;
  for (const { region } of turn.replicas.overlapping(damage.start, damage.end)) {
    if (region.startKey > rest.start) gaps.push({ start: rest.start, end: region.startKey });
    rest = region.endKey === EMPTY_KEY ? undefined : { start: region.endKey, end: damage.end };
    if (rest === undefined) break;
  }
  if (rest !== undefined && !isEmptyRange(rest)) gaps.push({ start: rest.start, end: rest.end });
  return gaps.filter((gap) => turn.data.isExposed(damage, gap));
}

/** Reads all tables of `range`, and blocks meanwhile. */
export function findDamage(turn: Turn, range: KeyRange): readonly TableDamage[] {
  const stack = turn.data.current();
  const read = tryRead(turn, "blocking", 0, ({ disk }) => damageIn(stack, disk, range));
  assert(read.type === "value", "verification reports damage as its result");
  return read.value;
}

/** Whether the effect of an entry is independent of all tables. */
export function needsNoTable({ type, data }: Entry, wire: Wire): boolean {
  if (type === "configuration" || data.length === 0) return true;
  const read = readEntry(data, wire);
  if (!read.ok) return false;
  const entry = read.value;
  if (entry.type === "raw") return entry.commands.every((one) => one.type !== "compare_and_swap");
  return entry.type !== "ingest" && entry.type !== "merge";
}
