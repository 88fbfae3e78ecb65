/**
 * Delays new safe points until clients know them. client-go reads the transaction safe point every
 * 10 s, and only then reports `ErrGCTooEarly`, on which applications resume a scan. A refusal that
 * comes earlier ends the scan.
 */
import type { KeyspaceSafePoints } from "../../base/keyspace.ts";
import type { SafePoints } from "./state.ts";
import type { GcTurn } from "./turn.ts";

/** The points to enforce now that PD has reported `latest`, if there are new ones. */
export function afterGrace(turn: GcTurn, latest: SafePoints): SafePoints | undefined {
  const { graceMs = 0 } = turn.storeConfig.collection;
  // A store without a safe point does not know how far its data have been collected.
  if (graceMs === 0 || turn.safePoint === undefined) return latest;
  const now = turn.now.monotonicMs;
  const { announced } = turn.gc;
  // A placement driver that was restored may have lower points than it reported before.
  const isValid = announced !== undefined && covers(latest, announced.points);
  if (isValid && now - announced.at < graceMs) return undefined;
  const due = isValid ? announced.points : undefined;
  const enforced = due ?? {
    transaction: turn.safePoint,
    gc: turn.gc.safePoint,
    keyspaceTransactions: turn.keyspaceSafePoints,
    keyspaceGc: turn.gc.keyspaces,
  };
  const next = covers(enforced, latest) ? undefined : { points: latest, at: now };
  if (next !== announced) turn.gc = { ...turn.gc, announced: next };
  return due;
}

const covers = (a: SafePoints, b: SafePoints): boolean =>
  a.transaction >= b.transaction &&
  a.gc >= b.gc &&
  coversKeyspaces(a.keyspaceTransactions, b.keyspaceTransactions) &&
  coversKeyspaces(a.keyspaceGc, b.keyspaceGc);

const coversKeyspaces = (a: KeyspaceSafePoints, b: KeyspaceSafePoints): boolean =>
  [...b].every(([id, point]) => (a.get(id) ?? -1n) >= point);
