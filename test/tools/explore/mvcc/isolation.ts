/** The checks of commits that need more than one region. */
import { Violation } from "../search.ts";
import type { Region } from "./region.ts";
import type { Transaction } from "./transaction.ts";

/** Once GC has scanned the locks of all regions, nothing commits at or below its safe point. */
export function checkCommitsAbove(safePoint: number, before: Region, after: Region): void {
  if (after.commits.length === before.commits.length) return;
  const below = ({ commits }: Region): number =>
    commits.filter(({ commitTs }) => commitTs <= safePoint).length;
  if (below(after) > below(before))
    throw new Violation("commit timestamps", `${after.key} commits at or below ${safePoint}`);
}

/**
 * Call when no lock is left. The transaction has all its writes at the timestamp that was reported,
 * or none, and has lost no update.
 */
export function checkSettled(txn: Transaction, regions: readonly Region[]): void {
  const { plan, startTs, forUpdateTs } = txn;
  let { outcome } = txn;
  for (const [key, value] of plan.writes) {
    const { commits } = regions.find((region) => region.key === key)!;
    const [own, again] = commits.filter((commit) => commit.startTs === startTs);
    const commitTs = own?.commitTs ?? 0;
    if (again !== undefined) throw new Violation("atomicity", `${startTs} commits ${key} twice`);
    if (commitTs !== (outcome ??= commitTs))
      throw new Violation(
        "atomicity",
        `${startTs} ends at ${outcome}, but on ${key} at ${commitTs}`,
      );
    if (own === undefined) continue;
    if (own.value !== value)
      throw new Violation("atomicity", `${startTs} writes another value to ${key}`);
    const missed = commits.find(
      (other) =>
        other !== own &&
        other.value !== undefined &&
        other.commitTs > forUpdateTs &&
        other.commitTs <= commitTs,
    );
    if (missed !== undefined)
      throw new Violation(
        "lost updates",
        `${startTs} misses the commit of ${key} at ${missed.commitTs}`,
      );
  }
}
