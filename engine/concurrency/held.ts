/**
 * In-memory pessimistic locks of a region's leader. If one is lost, the prewrite checks for newer
 * writes and fails if there are any. A lock must not outlive its term, because another leader may
 * have accepted a write since.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import type { Term } from "../base/ids.ts";
import * as tree from "../base/tree.ts";
import type { Tree } from "../base/tree.ts";
import type { KvOperation } from "../storage/types.ts";

/** The locks of one region. */
export interface HeldLocks {
  /** The term in which the locks were granted. */
  readonly term: Term;
  /** Records by encoded key. */
  readonly locks: Tree<Uint8Array>;
  /** The total size of the keys and records. */
  readonly bytes: number;
}

export const noHeldLocks = (term: Term): HeldLocks => ({ term, locks: tree.empty(), bytes: 0 });

type Put = Extract<KvOperation, { readonly type: "put" }>;

/** Whether these operations do nothing but write locks. */
export const areLocks = (operations: readonly KvOperation[]): operations is readonly Put[] =>
  operations.every(({ type, cf }) => type === "put" && cf === "lock");

/** Keeps the records without copying them. */
export function hold(held: HeldLocks, operations: readonly Put[]): HeldLocks {
  const locks = tree.edit(held.locks);
  let { bytes } = held;
  for (const { key, value } of operations) {
    const old = locks.set(key, value);
    bytes += value.length - (old === undefined ? -key.length : old.length);
  }
  return { term: held.term, locks: locks.done(), bytes };
}

/** Removes the locks that applied operations have overwritten or deleted. */
export function supersede(held: HeldLocks, operations: readonly KvOperation[]): HeldLocks {
  if (held.locks.size === 0) return held;
  const locks = tree.edit(held.locks);
  let { bytes } = held;
  const drop = (key: Key): void => {
    const old = locks.remove(key);
    if (old !== undefined) bytes -= key.length + old.length;
  };
  for (const operation of operations) {
    if (operation.cf !== "lock") continue;
    if (operation.type === "delete_range") {
      const { start, end } = operation;
      for (const [key] of tree.entries(held.locks, start, end)) drop(key);
    } else {
      drop(operation.key);
    }
  }
  const left = locks.done();
  assert(
    left.size === 0 ? bytes === 0 : bytes > 0,
    "the size of the held locks follows their records",
  );
  return { term: held.term, locks: left, bytes };
}

/** The locks of [start, end), for a region that was split off and is led in `term` from now on. */
export function subsetOfHeld(held: HeldLocks, start: Key, end: Key, term: Term): HeldLocks {
  const puts = [...tree.entries(held.locks, start, end)].map(([key, value]): Put => ({
    type: "put",
    cf: "lock",
    key,
    value,
  }));
  return hold(noHeldLocks(term), puts);
}

/** The locks as writes, to replicate them before a leader transfer. */
export const recordsOf = ({ locks }: HeldLocks): readonly Put[] =>
  [...tree.entries(locks)].map(([key, value]) => ({ type: "put", cf: "lock", key, value }));
