/**
 * The two garbage-collection safe points and the barriers that hold them. Versions below the safe
 * point may be gone; transactions may not read below the transaction safe point, which is never
 * lower and never passes a live barrier. Neither goes back.
 *
 * The older protocol has one list of services, where `gc_worker` stands for the collector itself:
 * its entry is the transaction safe point, every other service is a barrier.
 */
import { unreachable } from "../base/assert.ts";
import { MAX_TIMESTAMP, type Timestamp } from "../base/timestamp.ts";
import { checkedSafePoint } from "../protocol/collector.ts";

/** The service that older clients run the collection under. */
export const GC_WORKER = "gc_worker";

/** Seconds since the epoch at which what never expires expires. */
export const NEVER: number = Number.MAX_SAFE_INTEGER;

export interface Barrier {
  readonly id: string;
  readonly timestamp: bigint;
  /** Seconds since the Unix epoch. */
  readonly expiresAt: number;
  /** Holds the safe points of all keyspaces. Global barriers have a namespace of their own. */
  readonly global: boolean;
}

/**
 * Marks a scope in which a client runs its own GC (`calls/client-gc.ts`). It is stored as a barrier
 * that holds nothing back, which members of every feature level replicate and expire.
 */
export const clientGcMark = (expiresAt: number): Barrier => ({
  id: "client-gc",
  timestamp: MAX_TIMESTAMP,
  expiresAt,
  global: false,
});

/** PD refuses any other barrier that is ahead of the oracle. */
export const isClientGcMark = ({ timestamp }: Barrier): boolean => timestamp === MAX_TIMESTAMP;

/** Seconds since the Unix epoch; 0 without a mark. */
export const clientGcUntil = ({ barriers }: SafePoints): number =>
  barriers.find(isClientGcMark)?.expiresAt ?? 0;

export interface SafePoints {
  readonly gc: bigint;
  /** Set while locks from here up to `gc` may be unresolved. Stores collect only below it. */
  readonly uncheckedFrom?: bigint;
  readonly transaction: bigint;
  /** How often the transaction safe point has moved: its revision for who reads it as a key. */
  readonly moves: number;
  /** The barriers, in ascending order of id. */
  readonly barriers: readonly Barrier[];
}

export const checkedPointOf = ({ gc, uncheckedFrom }: SafePoints): Timestamp =>
  checkedSafePoint(gc, uncheckedFrom);

interface GcMove {
  readonly target: bigint;
  /** The caller is not the built-in collector, so locks up to `target` may be unresolved. */
  readonly isUnchecked?: true;
}

/** The oldest transaction that a TiDB server has reported. It acts as a barrier. */
export interface RunningTransaction {
  readonly key: string;
  readonly startTs: bigint;
}

export const NO_SAFE_POINTS: SafePoints = { gc: 0n, transaction: 0n, moves: 0, barriers: [] };

/** `lenient` is the older protocol's manner: what cannot be is left as it is, without an error. */
export type SafePointCommand =
  | (GcMove & { readonly type: "advance_gc" })
  /**
   * An older collector's: it knows no transaction safe point, which therefore moves first, as far
   * as barriers let it. `now` as below.
   */
  | (GcMove & { readonly type: "advance_both"; readonly now: number })
  | {
      readonly type: "advance_transaction";
      readonly target: bigint;
      readonly lenient: boolean;
      /** The leader's wall clock, in seconds. */
      readonly now: number;
    }
  | { readonly type: "set_barrier"; readonly barrier: Barrier; readonly lenient: boolean }
  | { readonly type: "delete_barrier"; readonly id: string; readonly global: boolean };

export type SafePointResult =
  | {
      readonly ok: true;
      readonly points: SafePoints;
      readonly before: bigint;
      readonly after: bigint;
      /** The barrier that kept the safe point below its target; empty where none did. */
      readonly blocker: string;
      /** The barrier that was removed, if one was. */
      readonly removed?: Barrier | undefined;
    }
  | { readonly ok: false; readonly message: string };

export function applySafePoint(
  points: SafePoints,
  command: SafePointCommand,
  running?: RunningTransaction,
): SafePointResult {
  switch (command.type) {
    case "advance_gc":
      return advanceGc(points, command);
    case "advance_both":
      return advanceBoth(expire(points, command.now), command, running);
    case "advance_transaction":
      return advanceTransaction(
        expire(points, command.now),
        command.target,
        command.lenient,
        running,
      );
    case "set_barrier":
      return setBarrier(points, command.barrier, command.lenient);
    case "delete_barrier":
      return deleteBarrier(points, command);
    default:
      return unreachable(command);
  }
}

/** The service that holds the collection back most, as the older protocol asks for it. */
export function lowestService(points: SafePoints, now: number): Barrier {
  const { transaction: timestamp } = points;
  let lowest: Barrier = { id: GC_WORKER, timestamp, expiresAt: NEVER, global: false };
  for (const barrier of expire(points, now).barriers) {
    if (barrier.timestamp < lowest.timestamp) lowest = barrier;
  }
  return lowest;
}

/** `points` without the barriers whose time is over at `now` (seconds). */
export function expire(points: SafePoints, now: number): SafePoints {
  const barriers = points.barriers.filter(({ expiresAt }) => expiresAt > now);
  return barriers.length < points.barriers.length ? { ...points, barriers } : points;
}

function advanceGc(points: SafePoints, move: GcMove): SafePointResult {
  const { target } = move;
  const before = move.isUnchecked ? points.gc : checkedPointOf(points);
  if (target < before) {
    return {
      ok: false,
      message: `[PD:gc:ErrDecreasingGCSafePoint]trying to update GC safe point to a smaller value, current value: ${before}, given: ${target}`,
    };
  }
  if (target > points.transaction) {
    return {
      ok: false,
      message: `[PD:gc:ErrGCSafePointExceedsTxnSafePoint]trying to update GC safe point to a too large value that exceeds the txn safe point, current value: ${before}, given: ${target}, current txn safe point: ${points.transaction}`,
    };
  }
  const moved = target === before ? points : withGc(points, move);
  return { ok: true, points: moved, before, after: target, blocker: "" };
}

/**
 * Every move of a GC safe point comes here. Collecting past an unresolved lock could remove the
 * record that commits it, and a client may have resolved only the locks of its own keyspace, or
 * none. So only the built-in collector, which scans the whole scope, moves the checked point.
 */
function withGc(points: SafePoints, { target, isUnchecked }: GcMove): SafePoints {
  const { uncheckedFrom: _, ...rest } = points;
  const gc = target > points.gc ? target : points.gc;
  const checked = isUnchecked ? checkedPointOf(points) : target;
  return checked < gc ? { ...rest, gc, uncheckedFrom: checked + 1n } : { ...rest, gc };
}

function advanceBoth(
  points: SafePoints,
  move: GcMove,
  running: RunningTransaction | undefined,
): SafePointResult {
  const held = heldBy(points, move.target, running).after;
  if (held <= points.gc) return unmoved(points, points.gc);
  return advanceGc(withTransaction(points, held), { ...move, target: held });
}

function advanceTransaction(
  points: SafePoints,
  target: bigint,
  lenient: boolean,
  running: RunningTransaction | undefined,
): SafePointResult {
  const before = points.transaction;
  if (target < before) {
    return lenient
      ? unmoved(points, before)
      : {
          ok: false,
          message: `[PD:gc:ErrDecreasingTxnSafePoint]trying to update txn safe point to a smaller value, current value: ${before}, given: ${target}`,
        };
  }
  const { after, blocker } = heldBy(points, target, running);
  const moved = withTransaction(points, after);
  return { ok: true, points: moved, before, after: moved.transaction, blocker };
}

/** How far barriers let the transaction safe point go towards `target`, and which one stops it. */
function heldBy(
  points: SafePoints,
  target: bigint,
  running: RunningTransaction | undefined,
): { after: bigint; blocker: string } {
  let after = target;
  let blocker = "";
  for (const barrier of points.barriers) {
    if (barrier.timestamp >= after) continue;
    after = barrier.timestamp;
    const kind = barrier.global ? "GlobalBarrier" : "Barrier";
    blocker = `${kind}ID:${JSON.stringify(barrier.id)}, BarrierTS:${barrier.timestamp}`;
  }
  if (running !== undefined && running.startTs < after) {
    after = running.startTs;
    blocker = `TiDBMinStartTS { Key: ${JSON.stringify(running.key)}, MinStartTS: ${after} }`;
  }
  return { after, blocker };
}

/** `points` with the transaction safe point at `target`, unless it is there or beyond. */
const withTransaction = (points: SafePoints, target: bigint): SafePoints =>
  target <= points.transaction
    ? points
    : { ...points, transaction: target, moves: points.moves + 1 };

function setBarrier(points: SafePoints, barrier: Barrier, lenient: boolean): SafePointResult {
  if (barrier.timestamp < points.transaction) {
    return lenient
      ? unmoved(points)
      : {
          ok: false,
          message: `[PD:gc:${barrier.global ? "ErrGlobalGCBarrierTSBehindTxnSafePoint" : "ErrGCBarrierTSBehindTxnSafePoint"}]trying to set a GC barrier on ts ${barrier.timestamp} which is already behind the txn safe point ${points.transaction}`,
        };
  }
  const others = points.barriers.filter((other) => !isNamed(other, barrier));
  return unmoved({ ...points, barriers: [...others, barrier].sort(byName) });
}

function deleteBarrier(
  points: SafePoints,
  named: { readonly id: string; readonly global: boolean },
): SafePointResult {
  const removed = points.barriers.find((other) => isNamed(other, named));
  const left = { ...points, barriers: points.barriers.filter((other) => other !== removed) };
  return unmoved(left, points.transaction, removed);
}

const isNamed = (
  barrier: Barrier,
  { id, global }: { readonly id: string; readonly global: boolean },
): boolean => barrier.id === id && barrier.global === global;

/** By id; of two with one id the keyspace's comes first. */
const byName = (a: Barrier, b: Barrier): number =>
  a.id === b.id ? Number(a.global) - Number(b.global) : a.id < b.id ? -1 : 1;

const unmoved = (
  points: SafePoints,
  at: bigint = points.transaction,
  removed?: Barrier,
): SafePointResult => ({ ok: true, points, before: at, after: at, blocker: "", removed });
