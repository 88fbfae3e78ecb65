/**
 * The safe points of one scope, as the catalog stores them.
 *
 *   safe points  [gc, transaction, moves, [barrier, …]], then `uncheckedFrom` if it is set
 *   barrier      [id, timestamp, expiresAt], then `true` if it is global
 */
import {
  expectBigint,
  expectBoolean,
  expectCount,
  expectList,
  expectString,
  expectTuple,
} from "../base/wire.ts";
import type { Barrier, SafePoints } from "./safe-point.ts";

export function safePointsTuple(points: SafePoints): readonly unknown[] {
  const { gc, transaction, moves, barriers, uncheckedFrom } = points;
  const tuple = [gc, transaction, moves, barriers.map(barrierTuple)];
  return uncheckedFrom === undefined ? tuple : [...tuple, uncheckedFrom];
}

export function readSafePoints(value: unknown): SafePoints {
  const length = Array.isArray(value) && value.length === 5 ? 5 : 4;
  const [gc, transaction, moves, barriers, unchecked] = expectTuple(value, length, "safe points");
  return {
    gc: expectBigint(gc, "safe point"),
    transaction: expectBigint(transaction, "transaction safe point"),
    moves: expectCount(moves, "moves of the transaction safe point"),
    barriers: expectList(barriers, readBarrier, "barriers"),
    ...(length === 5 && { uncheckedFrom: expectBigint(unchecked, "first unchecked timestamp") }),
  };
}

const barrierTuple = ({ id, timestamp, expiresAt, global }: Barrier): readonly unknown[] =>
  global ? [id, timestamp, expiresAt, true] : [id, timestamp, expiresAt];

export function readBarrier(value: unknown): Barrier {
  const length = Array.isArray(value) && value.length === 4 ? 4 : 3;
  const [id, timestamp, expiresAt, global] = expectTuple(value, length, "barrier");
  return {
    id: expectString(id, "barrier"),
    timestamp: expectBigint(timestamp, "barrier's timestamp"),
    expiresAt: expectCount(expiresAt, "barrier's expiry"),
    global: global !== undefined && expectBoolean(global, "barrier's scope"),
  };
}
