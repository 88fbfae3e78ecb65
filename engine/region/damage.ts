/** Finds the replicas and ranges that a corrupt block affects. See also `quarantine.ts`. */
import { EMPTY_KEY } from "../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../base/range.ts";
import type { TableDamage } from "../storage/table/types.ts";
import type { Replica } from "./replica.ts";
import type { Turn } from "./turn.ts";

/** The replicas in service that `damage` concerns. */
export const concerned = (turn: Turn, { start, end }: TableDamage): readonly Replica[] =>
  turn.replicas.overlapping(start, end).filter(({ damaged }) => damaged === undefined);

/**
 * What of `damage` that a compaction has met somebody may still see. A block, or a whole table,
 * may lie across many regions, and those that have been replaced since see nothing of it. Were they
 * taken out of service with the others, each replacement would let the next compaction begin that
 * takes out all of them again.
 */
export const exposed = (turn: Turn, damage: TableDamage): readonly TableDamage[] =>
  concerned(turn, damage).flatMap(({ region: { startKey, endKey } }) => {
    const part = within(damage, { start: startKey, end: endKey });
    return turn.data.isExposed(damage, part) ? [{ ...damage, ...part }] : [];
  });

/**
 * What of `damage` lies between the regions that have a replica here. Nobody sees it, and nobody
 * will ever replace it: it has to be cleared, or no compaction gets past it.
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
