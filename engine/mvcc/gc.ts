/**
 * The GC rule: a version is garbage if no read at or above the safe point can see it.
 *
 * At or below the safe point, only the newest put or delete matters. A put is kept. A delete, or
 * a put that has expired at the safe point, is removed after all older versions. Lock and rollback
 * records there concern only transactions that started before the safe point, which have all ended.
 * The exception is a rollback exactly at the safe point (`isNeededRollback`).
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../base/timestamp.ts";
import type { KvOperation } from "../storage/types.ts";
import type { KvView } from "../storage/view.ts";
import { Draft } from "./draft.ts";
import { isExpiredAt } from "./expiry.ts";
import { MvccReader, type RecordDamage } from "./read/reader.ts";
import { deleteOfExpired, type Version } from "./read/versions.ts";
import { hasLongValue } from "./record/fields.ts";
import { isBehindFence, type Write } from "./record/write.ts";

/** What to do with a version of a key. */
export type GcDecision =
  | "keep"
  | "drop"
  /** Drop the version, but only after all older versions of the key are gone. */
  | "drop_last";

/** The fields of a write record that GC depends on. */
export type GcFields = Pick<Write, "type" | "gcFence" | "expiresAtMs" | "overlappedRollback">;

/**
 * True for the rollback of a transaction that started exactly at the safe point. Stores still admit
 * that transaction's locks, so only this record makes its delayed prewrite fail.
 */
export const isNeededRollback = (
  commitTs: Timestamp,
  write: GcFields,
  safePoint: Timestamp,
): boolean => commitTs === safePoint && (write.type === "rollback" || write.overlappedRollback);

/**
 * Classifies the versions of one key, which must be passed newest first. Versions above the safe
 * point may be omitted.
 */
export class GcFilter {
  private readonly safePoint: Timestamp;
  private phase: "newer" | "newest" | "older";

  /** To continue where an earlier filter of the same key stopped, pass its `isOlder`. */
  constructor(safePoint: Timestamp, isOlder: boolean = false) {
    this.safePoint = safePoint;
    this.phase = isOlder ? "older" : "newer";
  }

  /** True once the newest put or delete at or below the safe point has been passed. */
  get isOlder(): boolean {
    return this.phase === "older";
  }

  decide(commitTs: Timestamp, write: GcFields): GcDecision {
    const decision = this.decideForReads(commitTs, write);
    return isNeededRollback(commitTs, write, this.safePoint) ? "keep" : decision;
  }

  private decideForReads(commitTs: Timestamp, write: GcFields): GcDecision {
    if (this.phase === "newer" && commitTs <= this.safePoint) this.phase = "newest";
    if (this.phase === "newer") return "keep";
    if (this.phase === "older" || write.type === "lock" || write.type === "rollback") return "drop";
    this.phase = "older";
    // The version at its GC fence is gone, so this one was rewritten after GC had removed it.
    const isFenced = isBehindFence(write, this.safePoint);
    const isLive = write.type === "put" && !isExpiredAt(write, this.safePoint);
    return isLive && !isFenced ? "keep" : "drop_last";
  }
}

export interface Collected {
  readonly operations: readonly KvOperation[];
  /** The number of versions examined. */
  readonly found: number;
  readonly dropped: number;
  /** If false, call again once the operations are applied. */
  readonly complete: boolean;
  /** When the put that stays expires; 0 for never. */
  readonly expiresAtMs: number;
  /** If the operations remove the key's last trace: since when it has had no value. Else 0. */
  readonly collectedTs: Timestamp;
  /** A damaged record. If set, no version of the key is removed. */
  readonly damage: RecordDamage | undefined;
}

/** The deletes for the garbage of an encoded key, about `limit` versions at a time. */
export function collectGarbage(
  view: KvView,
  key: Key,
  safePoint: Timestamp,
  limit: number,
): Collected {
  assert(limit > 0, "each round of a collection makes progress");
  const reader = new MvccReader(view);
  const draft = new Draft();
  const filter = new GcFilter(safePoint);
  const versions = reader.versions(key);
  let found = 0;
  let dropped = 0;
  let expiresAtMs = 0;
  let last: Version | undefined;
  let version = versions.atOrBefore(safePoint);
  for (; version !== undefined && dropped < limit; version = versions.older()) {
    found += 1;
    const decision = filter.decide(version.commitTs, version.write);
    assert(decision !== "drop_last" || last === undefined, "GC drops one version of a key last");
    if (decision === "keep") ({ expiresAtMs } = version.write);
    else if (decision === "drop_last") last = version;
    else {
      drop(draft, key, version);
      dropped += 1;
    }
  }
  const complete = version === undefined;
  let collectedTs = ZERO_TIMESTAMP;
  if (complete && last !== undefined) {
    assert(filter.isOlder, "the version that goes last hides all older ones");
    drop(draft, key, last);
    dropped += 1;
    collectedTs = isExpiredAt(last.write, safePoint)
      ? deleteOfExpired(last).commitTs
      : last.commitTs;
  }
  const { damage } = reader;
  const common = { found, expiresAtMs, collectedTs, damage };
  if (damage !== undefined) return { ...common, operations: [], dropped: 0, complete: true };
  return { ...common, operations: draft.operations, dropped, complete };
}

export function drop(draft: Draft, key: Key, { commitTs, write }: Version): void {
  draft.deleteWrite(key, commitTs);
  if (hasLongValue(write)) draft.deleteValue(key, write.startTs);
}
